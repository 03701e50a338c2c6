// Joins the package report of etcd's robustness tests. They validate watches and old revisions against the requests in etcd's WAL, and
// this file reads those from kvd's log instead (libraft/log/FORMAT.md, libkv/machine/FORMAT.md).
package report

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/raft/v3/raftpb"
)

// KvdLog keeps the log files of all members open, because the scenarios truncate the log and delete data directories.
type KvdLog struct {
	mutex sync.Mutex // guards files
	files []logFile  // the oldest first
}

type logFile struct {
	*os.File
	dataDir string
}

// OpenNewFiles must be called more often than members replace their segments.
func (l *KvdLog) OpenNewFiles(dataDirs []string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for _, dir := range dataDirs {
		for _, pattern := range []string{"wal/*.log", "wal/*/*.log", "member/wal/*.log", "member/wal/*/*.log"} {
			paths, _ := filepath.Glob(filepath.Join(dir, pattern))
			for _, path := range paths {
				if info, err := os.Stat(path); err != nil || l.has(info) {
					continue
				}
				if file, err := os.Open(path); err == nil {
					l.files = append(l.files, logFile{file, dir})
				}
			}
		}
	}
}

func (l *KvdLog) has(info os.FileInfo) bool {
	return slices.ContainsFunc(l.files, func(file logFile) bool {
		known, err := file.Stat()
		return err == nil && os.SameFile(known, info)
	})
}

func (l *KvdLog) Close() {
	for _, file := range l.files {
		file.Close()
	}
}

// Requests returns the writes of clients in the committed entries up to lastIndex. It fails if one is missing, or if members disagree.
func (l *KvdLog) Requests(lastIndex uint64) ([]model.EtcdRequest, error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	committed, pending := kvdEntries{}, map[string]kvdEntries{}
	for _, file := range l.files {
		if pending[file.dataDir] == nil {
			pending[file.dataDir] = kvdEntries{}
		}
		content, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
		if err == nil {
			err = addCommitted(committed, pending[file.dataDir], content)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Name(), err)
		}
	}
	var requests []model.EtcdRequest
	for index := uint64(2); index <= lastIndex; index++ { // entry 1 is the creation of the cluster, which no log contains
		entry, found := committed[index]
		if !found {
			return nil, fmt.Errorf("no member has logged entry %d of %d as committed", index, lastIndex)
		}
		if write := entry.write(); write != nil {
			data, err := proto.Marshal(write)
			if err != nil {
				return nil, err
			}
			request, err := parseEntryNormal(&raftpb.Entry{Data: data})
			if err != nil {
				return nil, err
			}
			requests = append(requests, *request)
		}
	}
	return requests, nil
}

type kvdEntry struct {
	isCommand bool
	term      uint64
	payload   []byte
}

type kvdEntries map[uint64]kvdEntry // by index

// addCommitted replays the next log file of a member. Its entries are pending until one of its state records commits them.
func addCommitted(committed, pending kvdEntries, file []byte) error {
	for _, batch := range batches(file) {
		for rows := (fields{batch[12:]}); len(rows.rest) > 0; {
			isPut, key := rows.byte() == 1, rows.bytes()
			if !isPut { // the state record says which entries remain
				continue
			}
			value := rows.bytes()
			at := func(offset int) uint64 { return binary.LittleEndian.Uint64(value[offset:]) }
			switch {
			case key[0] == 'e':
				header := map[byte]int{1: 26, 2: 34}[value[0]]
				pending[at(2)] = kvdEntry{value[1] == 1, at(10), value[header : len(value)-8]}
			case key[0] == 's':
				base, isBaseInstalled, last := at(26), at(42) == 0, at(50)
				commit := base
				if value[0] == 2 { // format 1 has no commit index
					commit = at(66)
				}
				for index, entry := range pending {
					if index > last || (isBaseInstalled && index <= base) {
						delete(pending, index)
					} else if index <= commit {
						if other, found := committed[index]; found && (other.term != entry.term || !bytes.Equal(other.payload, entry.payload)) {
							return fmt.Errorf("two different entries are committed at index %d", index)
						}
						committed[index] = entry
						delete(pending, index)
					}
				}
			}
		}
	}
	return nil
}

// batches returns the complete records in a log file of LevelDB (its doc/log_format.md).
func batches(file []byte) (records [][]byte) {
	const blockBytes, headerBytes, full, last = 32768, 7, 1, 4
	var record []byte
	for block := range slices.Chunk(file, blockBytes) {
		for len(block) >= headerBytes {
			end, kind := headerBytes+int(binary.LittleEndian.Uint16(block[4:])), block[6]
			if kind == 0 || end > len(block) {
				return records
			}
			record, block = append(record, block[headerBytes:end]...), block[end:]
			if kind == full || kind == last {
				records, record = append(records, record), nil
			}
		}
	}
	return records
}

// write returns nil for an entry that changes no keys or leases. It panics for commands that the traffic should not cause.
func (e kvdEntry) write() *pb.InternalRaftRequest {
	if !e.isCommand {
		return nil
	}
	kind, body := e.payload[1], &fields{e.payload[18:]}
	if kind == 42 {
		if binary.LittleEndian.Uint64(body.take(8)) != e.term {
			return nil
		}
		kind = body.byte()
	}
	if kind == 41 { // a user, which does not matter without authentication
		_, _, kind = body.bytes(), body.varint(), body.byte()
	}
	switch kind {
	case 1:
		return &pb.InternalRaftRequest{Put: body.put()}
	case 2:
		return &pb.InternalRaftRequest{DeleteRange: body.deleteRange()}
	case 3:
		txn := &pb.TxnRequest{Compare: list(body, body.compare), Success: list(body, body.op), Failure: list(body, body.op)}
		return &pb.InternalRaftRequest{Txn: txn}
	case 4:
		return &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: body.number()}}
	case 10:
		return &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: body.number()}}
	case 11:
		return &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: body.number()}}
	case 5, 6, 7, 8, 9, 13, 30: // members, lease checkpoints and versions
		return nil
	}
	panic(fmt.Sprintf("unexpected kind of command: %d", kind))
}

// fields reads one field after the other.
type fields struct{ rest []byte }

func (f *fields) take(count int) (taken []byte) {
	taken, f.rest = f.rest[:count], f.rest[count:]
	return taken
}

func (f *fields) varint() uint64 {
	value, length := binary.Uvarint(f.rest)
	f.take(length)
	return value
}

func (f *fields) number() int64 {
	zigzag := f.varint()
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

func (f *fields) byte() byte    { return f.take(1)[0] }
func (f *fields) bytes() []byte { return f.take(int(f.varint())) }

func list[T any](f *fields, element func() T) (elements []T) {
	for range f.varint() {
		elements = append(elements, element())
	}
	return elements
}

func (f *fields) put() *pb.PutRequest {
	if flags := f.byte(); flags > 1 {
		panic(fmt.Sprintf("unexpected flags of a put: %d", flags))
	}
	return &pb.PutRequest{Lease: f.number(), Key: f.bytes(), Value: f.bytes()}
}

func (f *fields) deleteRange() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{PrevKv: f.byte() == 1, Key: f.bytes(), RangeEnd: f.bytes()}
}

func (f *fields) compare() *pb.Compare {
	compare := &pb.Compare{Result: pb.Compare_CompareResult(f.byte()), Target: pb.Compare_CompareTarget(f.byte())}
	compare.Key, compare.RangeEnd = f.bytes(), f.bytes()
	if number, _ := f.number(), f.bytes(); compare.Target == pb.Compare_VERSION {
		compare.TargetUnion = &pb.Compare_Version{Version: number}
	} else { // parseEntryNormal refuses all other targets
		compare.TargetUnion = &pb.Compare_ModRevision{ModRevision: number}
	}
	return compare
}

func (f *fields) op() *pb.RequestOp {
	switch kind := f.byte(); kind {
	case 1:
		read := &pb.RangeRequest{Key: f.bytes(), RangeEnd: f.bytes(), Limit: f.number(), Revision: f.number(), KeysOnly: f.take(3)[2]&1 != 0}
		for range 4 { // the bounds on revisions
			f.number()
		}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: read}}
	case 2:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: f.put()}}
	case 3:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: f.deleteRange()}}
	default:
		panic(fmt.Sprintf("unexpected kind of op: %d", kind))
	}
}
