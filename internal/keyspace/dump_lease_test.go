package keyspace

import (
	"strings"
	"testing"
)

func TestADumpKeepsALeaseThatJqHasRounded(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]int64{
		`"lease":7587900051336958000,"lease_hex":"694da2e4ef1b9005"`: 0x694da2e4ef1b9005,
		`"lease":7,"lease_hex":"694da2e4ef1b9005"`:                   7, // changed on purpose
		`"lease_hex":"694da2e4ef1b9005"`:                             0, // removed on purpose
		`"lease":7`:                                                  7,
	} {
		d, err := ReadDump(strings.NewReader(`{"kvs":[{"key":"YQ==","value":"YQ==",`+fields+`}]}`), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if got := d.records[0].Lease; got != want {
			t.Errorf("%s: got the lease %d, want %d", fields, got, want)
		}
	}
}
