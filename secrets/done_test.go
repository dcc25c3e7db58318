package secrets_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/secrets"
)

func TestOnlyACurrentObjectWithAnOldKeyPreventsTheEnd(t *testing.T) {
	t.Parallel()
	for place, isDone := range map[secrets.Place]bool{secrets.Live: false, secrets.History: true, secrets.WAL: true} {
		r := &secrets.Report{Summary: []secrets.Count{{Resource: "secrets", Place: place, State: secrets.Stale}}}
		r.Conclude(secrets.Options{}, false)
		if (r.Done != "") != isDone || strings.Contains(r.Done, "while a backup needs it") != isDone {
			t.Errorf("%s: the end is %q", place, r.Done)
		}
	}
}
