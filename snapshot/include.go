package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Include names the files that are stored with a backup in a repository. They require encryption.
type Include struct {
	Paths []string // absolute, of files and folders
	// Node, if set, is called for each backup. It returns the distribution of this node, and the paths that its restore needs.
	Node func() (distribution string, paths []string, err error)
	Root fs.FS // stands for the root folder; nil means that of this machine
	// Timeout limits reading the files, because a network file system that hangs must not cost the snapshot. 0 means a minute.
	Timeout time.Duration
}

// isSet reports whether any files are to be stored.
func (i Include) isSet() bool { return len(i.Paths) > 0 || i.Node != nil }

// Check returns ErrOptions if files would be stored without encryption.
func (i Include) Check(c codec.Codec) error {
	if !i.isSet() || len(c.Recipients) > 0 {
		return nil
	}
	return hint.With(fmt.Errorf("%w: --include and --node-files require encryption, because such files are the keys to the cluster", ErrOptions),
		"add --encrypt-to PUBLIC_KEY; to create a secret key and print its public key, run:\n  etcdkit snapshot keygen backup.key")
}

// errIncludeTarget refuses a target that has no place for a second object.
func errIncludeTarget() error {
	return hint.With(fmt.Errorf("%w: --include and --node-files require a directory or bucket, not a single file or a pipe", ErrOptions), "end the name of a directory with a slash")
}

// collected is the result of reading the files.
type collected struct {
	files        []bundle.File
	omitted      []error
	distribution string
}

// collect reads the files.
func (i Include) collect(ctx context.Context) collected {
	limit := cmp.Or(i.Timeout, time.Minute)
	done := make(chan collected, 1)
	go func() {
		var c collected
		var paths []string
		var err error
		if i.Node != nil {
			c.distribution, paths, err = i.Node()
		}
		c.files, c.omitted = bundle.Collect(i.Root, append(paths, i.Paths...))
		if err != nil {
			c.omitted = append(c.omitted, err)
		}
		done <- c
	}()
	select {
	case c := <-done:
		return c
	case <-time.After(limit):
		return collected{omitted: []error{fmt.Errorf("the files were not read within %s; check their filesystems", output.Duration(limit))}}
	case <-ctx.Done():
		return collected{omitted: []error{context.Cause(ctx)}}
	}
}

// storeFiles stores the included files of a backup, and adds them to its manifest. The snapshot is worth more than the
// files, so failures only appear in saved.Omitted.
func (k *keeper) storeFiles(ctx context.Context, saved *Saved) {
	if !k.opts.Include.isSet() {
		return
	}
	c, m := k.opts.Include.collect(ctx), saved.Manifest
	saved.Omitted = c.omitted
	if len(c.files) == 0 {
		return
	}
	name := m.Name + repository.FilesSuffix
	encoded, err := encodeFiles(c.files, codec.Codec{Compression: "zstd", Recipients: k.opts.Recipients})
	if err == nil {
		_, err = k.repo.Put(ctx, m.ClusterID+"/"+name, bytes.NewReader(encoded), store.PutOptions{Size: int64(len(encoded)), IsRecord: len(encoded) < 1<<20})
	}
	if err != nil {
		saved.Omitted = append(saved.Omitted, fmt.Errorf("store the files: %w", err))
		return
	}
	sum := sha256.Sum256(encoded)
	m.Files = &repository.Files{Data: name, StoredBytes: int64(len(encoded)), StoredSHA256: hex.EncodeToString(sum[:]), Distribution: c.distribution, Omitted: len(c.omitted)}
	saved.Included, saved.encryption = bundle.Count(c.files), kube.EncryptionConfigsIn(c.files)
}

func encodeFiles(files []bundle.File, c codec.Codec) ([]byte, error) {
	var encoded bytes.Buffer
	w, err := c.NewWriter(&encoded)
	if err != nil {
		return nil, err
	}
	err = errors.Join(bundle.Encode(w, files), w.Close())
	return encoded.Bytes(), err
}
