package main

import (
	"encoding/json"
	"flag"
	"math/rand"
	"os"
	"sync"
)

var (
	incompressible = flag.Bool("incompressible", false, "values are random bytes, like encrypted ones")
	samplesFile    = flag.String("samples", "", "file with the values, as a JSON list in base64; replaces -size")
)

// Values are cut from this text at random. Half of it is random bytes, and half field names.
var text = sync.OnceValue(func() string {
	names := []byte(`"f:metadata":{"f:labels":{".":{},"f:app":{}},"f:ownerReferences"`)
	var all []byte
	random, noise := rand.New(rand.NewSource(1)), make([]byte, len(names))
	for len(all) < 32<<20 {
		random.Read(noise)
		if *incompressible {
			random.Read(names)
		}
		all = append(append(all, names...), noise...)
	}
	return string(all)
})

var samples = sync.OnceValue(func() (all []string) {
	var values [][]byte
	must(0, json.Unmarshal(must(os.ReadFile(*samplesFile)), &values))
	for _, value := range values {
		all = append(all, string(value))
	}
	return all
})

func newValue() string {
	if *samplesFile != "" {
		return samples()[rand.Intn(len(samples()))]
	}
	return text()[rand.Intn(len(text())-*size):][:*size]
}
