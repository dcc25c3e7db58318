// Command pack merges the segments of a log, as an archiver does when their hour is over. It is
// compiled in the source of the release that is recorded.
//
//	pack FOLDER CLUSTER LINEAGE [SIGNING-KEY]
package main

import (
	"context"
	"log"
	"os"
	"time"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func main() {
	var repo store.Store = store.NewFolder(os.Args[1])
	if len(os.Args) > 4 {
		var key minisign.PrivateKey
		text, err := os.ReadFile(os.Args[4])
		if err == nil {
			err = key.UnmarshalText(text)
		}
		if err != nil {
			log.Fatal(err)
		}
		repo = repository.Signing{Key: &key}.Repository(repo)
	}
	if _, err := repository.TrustedLog(repo, os.Args[2], os.Args[3]).Merge(context.Background(), time.Now().Add(2*time.Hour), "0badcafe"); err != nil {
		log.Fatal(err)
	}
}
