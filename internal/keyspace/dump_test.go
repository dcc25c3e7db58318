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
		d, err := keyspace.ReadDump(strings.NewReader(text), 1<<20)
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
		if _, err := keyspace.ReadDump(strings.NewReader(twoKeys[:n]), 1<<20); !errors.Is(err, keyspace.ErrDump) {
			t.Errorf("cut after %d bytes: got %v", n, err)
		}
	}
}

func FuzzReadDump(f *testing.F) {
	f.Add([]byte(twoKeys))
	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := keyspace.ReadDump(bytes.NewReader(text), 1<<20); err != nil && !errors.Is(err, keyspace.ErrDump) {
			t.Errorf("got %v", err)
		}
	})
}

func TestAHugeValueInADumpIsRefusedUnread(t *testing.T) {
	t.Parallel()
	const limit = 1 << 12
	pair := func(bytes int) string { return `{"key":"YQ==","value":"` + strings.Repeat("QUFB", bytes/4) + `"}` }
	if _, err := keyspace.ReadDump(strings.NewReader(`{"kvs":[`+strings.Repeat(pair(limit-40)+",", 50)+pair(4)+`]}`), limit); err != nil {
		t.Errorf("many values within the limit: %v", err)
	}
	for _, text := range []string{`{"kvs":[` + pair(100*limit) + `]}`, `{"header":` + pair(100*limit) + `}`} {
		in := strings.NewReader(text)
		_, err := keyspace.ReadDump(in, limit)
		if !errors.Is(err, keyspace.ErrDump) || !strings.Contains(err.Error(), "a value of more than") || in.Len() < 90*limit {
			t.Errorf("%.10s: %v, with %d bytes unread", text, err, in.Len())
		}
	}
}
