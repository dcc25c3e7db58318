package encryption

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var recordTo = flag.String("record", "", "file to which TestRecord writes an unfinished rotation")

// storedRotation is what a release has left in a cluster of two nodes: the first key encrypts, the first node has
// announced a second one, and the other node has received it.
type storedRotation struct {
	Files      []map[string]string // of each node, by path
	ConfigMaps map[string]configMap
	Secrets    map[string]string
	StoredKeys []string
}

func TestRecord(t *testing.T) {
	if *recordTo == "" {
		t.Skip("make compat-record runs this")
	}
	c := newCluster(t, 2)
	c.encrypt()
	c.nodes[0].step(Options{Rotate: true})
	c.nodes[0].handOver()
	stored := storedRotation{ConfigMaps: c.maps, Secrets: c.secrets, StoredKeys: c.storedKeys}
	for _, n := range c.nodes {
		files := map[string]string{}
		for _, name := range []string{File, ReceivedFile, n.node().APIServer.Manifest()} {
			if content := n.read(name); content != "" {
				files[name] = strings.ReplaceAll(content, n.address, "ADDRESS")
			}
		}
		stored.Files = append(stored.Files, files)
	}
	raw, err := json.MarshalIndent(stored, "", "  ")
	must(t, err)
	must(t, os.WriteFile(*recordTo, append(raw, '\n'), 0o644))
}

func TestTheRotationOfAReleaseGoesOn(t *testing.T) {
	t.Parallel()
	records, _ := filepath.Glob("../../test/compat/testdata/releases/*/encryption.json")
	if len(records) == 0 {
		t.Fatal("no release has a record")
	}
	for _, record := range records {
		raw, err := os.ReadFile(record)
		must(t, err)
		var stored storedRotation
		must(t, json.Unmarshal(raw, &stored))
		c := newCluster(t, len(stored.Files))
		c.maps, c.secrets, c.storedKeys = stored.ConfigMaps, stored.Secrets, stored.StoredKeys
		for i, n := range c.nodes {
			for name, content := range stored.Files[i] {
				n.write(name, strings.ReplaceAll(content, "ADDRESS", n.address))
			}
			n.loaded = []byte(n.read(File))
			n.start()
		}
		announced := keysIn(c.nodes[0].loaded)[2] // after the first key and identity

		if last := c.finish(); last.Key != announced || c.nodes[0].restarts+c.nodes[1].restarts != 0 {
			t.Errorf("%s: it ends with the key %s, want %s without a restart", record, last.Key, announced)
		}
		c.wantEncrypted(2)
	}
}
