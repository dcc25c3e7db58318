package disk_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/etcdkit/etcdkit/disk"
)

// Without Gentle, Check refuses a disk that a running etcd uses.
func ExampleCheck() {
	report, err := disk.Check(context.Background(), disk.Options{Dir: "/var/lib/etcd", Gentle: true})
	isTooSlow := errors.Is(err, disk.ErrTooSlow) // the report is then complete
	if err != nil && !isTooSlow {
		log.Fatal(err)
	}
	fmt.Printf("%s: %.0f syncs per second, too slow: %t\n", report.Path, report.IOPS, isTooSlow)
}
