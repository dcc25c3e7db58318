package keyspace_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/etcdkit/etcdkit/internal/keyspace"
)

const twoKeys = `{"header":{"revision":3},"kvs":[{"key":"Yg==","value":"Mg=="},{"key":"YQ==","value":"MQ=="}],"count":2}` + "\n"

func TestADumpIsReadAsPeopleSaveIt(t *testing.T) {
	t.Parallel()
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(twoKeys)
	for name, text := range map[string]string{
		"unchanged":       twoKeys,
		"with BOM, CRLF":  "\ufeff\r\n" + strings.ReplaceAll(twoKeys, ",", ",\r\n  "),
		"from PowerShell": wide,
		"of two commands": `{"kvs":[{"key":"YQ==","value":"MA=="}]}` + "\n{}\n" + twoKeys,
	} {
		d, err := keyspace.ReadDump(strings.NewReader(text))
		if err != nil || !keyspace.IsDump(strings.NewReader(text)) {
			t.Fatalf("%s: %v", name, err)
		}
		got := ""
		_, err = d.Each(t.Context(), keyspace.Range{}, func(r *keyspace.Record) error {
			got += string(r.Key) + string(r.Value)
			return nil
		})
		if got != "a1b2" || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	for n := range len(twoKeys) - 1 {
		if _, err := keyspace.ReadDump(strings.NewReader(twoKeys[:n])); !errors.Is(err, keyspace.ErrDump) {
			t.Errorf("cut after %d bytes: got %v", n, err)
		}
	}
}

func FuzzReadDump(f *testing.F) {
	f.Add([]byte(twoKeys))
	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := keyspace.ReadDump(bytes.NewReader(text)); err != nil && !errors.Is(err, keyspace.ErrDump) {
			t.Errorf("got %v", err)
		}
	})
}
