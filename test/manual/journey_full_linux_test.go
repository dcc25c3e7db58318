//go:build full

package manual_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/test/support/azuretest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestJourneyOnOtherStores(t *testing.T) {
	for name, start := range s3test.Others() {
		t.Run(name, func(t *testing.T) {
			server := start(t)
			followTheGuides(t, journeyStore{url: "s3://" + server.Bucket(t) + "/etcd/", flags: "--s3-endpoint " + server.URL, environ: server.Environ()})
		})
	}
	t.Run("Azurite", func(t *testing.T) {
		server := azuretest.Start(t)
		followTheGuides(t, journeyStore{url: "azblob://" + server.Container(t) + "/etcd/", flags: "--azure-endpoint " + server.URL, environ: server.Environ()})
	})
}
