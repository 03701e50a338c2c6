package main

import (
	"bufio"
	"crypto/tls"
	"io"
	"os"
	"time"
)

// store is the least that a member does with values: it receives them over TLS, appends those that have arrived to a file with one
// write and one sync, and acknowledges each with a byte.
func store(connection io.ReadWriter, file *os.File) {
	values, batch := bufio.NewReaderSize(connection, *size), make([]byte, writers**size)
	for {
		var count [1]byte
		if _, err := io.ReadFull(values, count[:]); err != nil {
			return
		}
		arrived := batch[:int(count[0])**size]
		must(io.ReadFull(values, arrived))
		must(file.Write(arrived))
		must(0, file.Sync())
		must(connection.Write(make([]byte, count[0])))
	}
}

// floor sends values to store: those of half of the writers at once, or with a rate, one at a time.
func floor() result {
	pair := must(tls.LoadX509KeyPair(*certificate, *privateKey))
	listener := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}}))
	file := must(os.CreateTemp(*directory, "floor"))
	must(0, os.Remove(file.Name()))
	go func() { store(must(listener.Accept()), file) }()
	connection := must(tls.Dial("tcp", listener.Addr().String(), tlsConfig()))

	count := writers / 2
	if *rate != 0 {
		count = 1
	}
	batch, acknowledgements := append([]byte{byte(count)}, text()[:count**size]...), make([]byte, count)
	updates, began, used := 0, time.Now(), processorSeconds()
	for ; time.Since(began) < *duration; updates += count {
		if *rate != 0 {
			time.Sleep(time.Until(began.Add(time.Duration(updates) * time.Second / time.Duration(*rate))))
		}
		must(connection.Write(batch))
		must(io.ReadFull(connection, acknowledgements))
	}
	return result{"updates": float64(updates), "own_cpu": processorSeconds() - used}
}
