package page_test

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/disk/page"
)

func ExampleWrite() {
	report, err := disk.Check(context.Background(), disk.Options{Dir: "/var/lib/etcd", Gentle: true})
	if err != nil && !errors.Is(err, disk.ErrTooSlow) {
		log.Fatal(err)
	}
	if err := page.Write(os.Stdout, report); err != nil {
		log.Fatal(err)
	}
}
