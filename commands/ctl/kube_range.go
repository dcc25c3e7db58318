package ctl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

const (
	// maxProbes is the number of directories in a range that are judged by their names.
	maxProbes = 64
	// firstNames is the number of names that need only one request.
	firstNames = 100
	// A series is at least seriesKeys keys in a row that have the same depth, and values of about seriesBytes or more.
	seriesKeys, seriesBytes = 16, 16 << 10
)

// errFound ends the read of a search.
var errFound = errors.New("found Kubernetes objects")

// rangeSearch looks for Kubernetes in a range. It reads the names of all keys, because a search that gives up
// would allow the deletion. That may take longer than the timeout. Before 3.7, etcd loads a value for each name,
// so there the search skips the rest of a series of large values that do not belong to Kubernetes.
type rangeSearch struct {
	keys      *keyspace.Cluster
	next, end string // of what is left of the range
	finder    kube.Finder
	probed    []string
	prefix    string // the result
}

// searchRange returns the prefixes of Kubernetes objects that it finds first in [from, end), if any.
func searchRange(ctx context.Context, keys *keyspace.Cluster, from, end string) (string, error) {
	s := &rangeSearch{keys: keys, next: from, end: end}
	if err := s.run(ctx); err != nil && !errors.Is(err, errFound) {
		return "", fmt.Errorf("look for Kubernetes objects: %w", err)
	}
	return s.prefix, nil
}

func (s *rangeSearch) run(ctx context.Context) error {
	names := func(from, end string, limit int64) (*clientv3.GetResponse, error) {
		return s.keys.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithKeysOnly())
	}
	pager := etcd.Pager{From: s.next, End: s.end, KeysOnly: true, First: firstNames}
	page, err := pager.Next(names)
	if err == nil {
		err = s.judge(ctx, page.Kvs)
	}
	if err != nil || pager.IsDone() {
		return err
	}
	// After other failures, such as that of an old server or of a compaction, the pages continue.
	if err := s.stream(ctx); err == nil || errors.Is(err, errFound) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	pager.Seek(s.next)
	for !pager.IsDone() {
		behind, err := s.endOfSeries(ctx, page.Kvs)
		switch {
		case err != nil:
			return err
		case s.end != "\x00" && behind >= s.end:
			return nil
		case behind > pager.From:
			pager.Skip(behind)
		}
		page, err = pager.Next(names)
		if err == nil {
			err = s.judge(ctx, page.Kvs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// stream judges the remaining names with RangeStream. A server that has it reads them from its index.
func (s *rangeSearch) stream(ctx context.Context) error {
	reader := etcd.Reader{Client: s.keys.Client, Timeout: s.keys.Timeout, StreamOnly: true}
	return reader.Read(ctx, &pb.RangeRequest{Key: []byte(s.next), RangeEnd: []byte(s.end), KeysOnly: true}, etcd.Sink{
		Head:  func(*pb.RangeResponse) error { return nil },
		Pairs: func(names []*mvccpb.KeyValue) error { return s.judge(ctx, names) },
	})
}

// judge returns errFound if some keys in a row show a prefix.
func (s *rangeSearch) judge(ctx context.Context, names []*mvccpb.KeyValue) error {
	if len(names) == 0 {
		return nil
	}
	// The values may not identify the keys. If the names look like Kubernetes',
	// ask: an unneeded question is better than an unwanted deletion.
	before := len(s.probed)
	var needed []string
	for _, kv := range names {
		for _, dir := range aboveMarkers(string(kv.Key)) {
			if len(s.probed) < maxProbes && !slices.Contains(s.probed, dir) {
				s.probed = append(s.probed, dir)
			}
		}
		if s.finder.Needs(kv.Key) {
			needed = append(needed, string(kv.Key))
		}
	}
	bounded, cancel := context.WithTimeout(ctx, s.keys.Timeout)
	defer cancel()
	prefix, err := judgeDirs(bounded, s.keys.Client, s.probed[before:]).first(s.probed[before:])
	if prefix == "" && err == nil && len(needed) > 0 {
		err = s.keys.ReadRange(ctx, needed[0], needed[len(needed)-1]+"\x00", false, s.finder.Add)
		prefix = strings.Join(s.finder.Prefixes(), ", ")
	}
	switch {
	case prefix != "":
		s.prefix = prefix
		return errFound
	case err == nil:
		s.next = string(names[len(names)-1].Key) + "\x00"
	}
	return err
}

// endOfSeries returns the first key behind the series with which some names end, or "" if they end with none.
func (s *rangeSearch) endOfSeries(ctx context.Context, names []*mvccpb.KeyValue) (string, error) {
	stem := commonStem(names)
	if stem == "" {
		return "", nil
	}
	sample, err := s.keys.Get(ctx, string(names[len(names)-1].Key))
	if err != nil || len(sample.Kvs) == 0 || len(sample.Kvs[0].Value) < seriesBytes {
		return "", err
	}
	return clientv3.GetPrefixRangeEnd(stem), nil
}

// commonStem returns how the last seriesKeys names begin, without a number at the end, or "" if their depths differ.
// It is never a whole directory, because that may also have other keys.
func commonStem(names []*mvccpb.KeyValue) string {
	if len(names) < seriesKeys {
		return ""
	}
	names = names[len(names)-seriesKeys:]
	last := names[seriesKeys-1].Key
	stem, depth := last, bytes.Count(last, []byte("/"))
	for _, kv := range names {
		if bytes.Count(kv.Key, []byte("/")) != depth {
			return ""
		}
		for !bytes.HasPrefix(kv.Key, stem) {
			stem = stem[:len(stem)-1]
		}
	}
	name := bytes.LastIndexByte(stem, '/') + 1 // the last key is greater than the stem, so it has this byte
	return string(last[:max(len(bytes.TrimRight(stem, "0123456789")), name+1)])
}

// aboveMarkers returns the directories of key that contain a directory named like
// a kind of Kubernetes objects.
func aboveMarkers(key string) []string {
	var dirs []string
	for _, dir := range ancestors(key) {
		kinds, _ := kube.Markers(dir)
		part, _, below := strings.Cut(key[len(dir)+1:], "/")
		if below && slices.Contains(kinds, part) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}
