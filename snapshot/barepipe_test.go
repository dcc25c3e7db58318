//go:build unix

package snapshot_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"
	"github.com/klauspost/compress/zstd"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// barePipe is the baseline for the benchmark of a save: it streams from etcd's client to
// the client of S3 or Azure, with parts of the same size and the same compression,
// and without any checks.
const barePipe = "bare pipe"

// envCompress is set where the bare pipe compresses.
const envCompress = "ETCDKIT_TEST_COMPRESS"

func runBarePipe() int {
	if err := pipe(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func pipe(ctx context.Context) error {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{os.Getenv(envEtcd)}})
	if err != nil {
		return err
	}
	defer c.Close()
	snapshot, err := c.SnapshotWithVersion(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Snapshot.Close()
	var src io.Reader = snapshot.Snapshot
	if os.Getenv(envCompress) != "" {
		src = compressed(src)
	}
	if connection := os.Getenv("AZURE_STORAGE_CONNECTION_STRING"); connection != "" {
		azure, err := azblob.NewClientFromConnectionString(connection, nil)
		if err == nil {
			_, err = azure.UploadStream(ctx, os.Getenv(envURL), "bare.db", src, &azblob.UploadStreamOptions{BlockSize: store.PartSize(0), Concurrency: store.DefaultParallel + 1})
		}
		return err
	}
	s3, err := minio.New(strings.TrimPrefix(os.Getenv(envS3), "http://"), &minio.Options{Creds: credentials.NewEnvAWS(), Region: "us-east-1"})
	if err != nil {
		return err
	}
	_, err = s3.PutObject(ctx, os.Getenv(envURL), "bare.db", src, -1, minio.PutObjectOptions{
		PartSize: uint64(store.PartSize(0)), NumThreads: store.DefaultParallel, ConcurrentStreamParts: true,
	})
	return err
}

// compressed compresses as a save does.
func compressed(src io.Reader) io.Reader {
	r, w := io.Pipe()
	go func() {
		buffered := bufio.NewWriterSize(w, 256<<10)
		z, err := zstd.NewWriter(buffered, zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(3)),
			zstd.WithWindowSize(2<<20), zstd.WithEncoderConcurrency(2))
		if err == nil {
			_, err = io.Copy(z, src)
		}
		if err == nil {
			err = errors.Join(z.Close(), buffered.Flush())
		}
		w.CloseWithError(err)
	}()
	return r
}
