package repository_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestHostsWithoutACommonRecipientGetAWarning(t *testing.T) {
	t.Parallel()
	for backups, warns := range map[string]bool{ // HOST:RECIPIENTS, oldest first
		"a:1 b:2":           true,
		"a:1,2 b:2,3 c:3,1": true,
		"a:1 b:1":           false,
		"a:1 a:2":           false,
		"a:1 b:2 b:1":       false,
		"a:1,2 b:2":         false,
	} {
		var all []*repository.Backup
		for word := range strings.FieldsSeq(backups) {
			host, recipients, _ := strings.Cut(word, ":")
			b := &repository.Backup{}
			b.Writer.Host, b.Recipients = host, strings.Split(recipients, ",")
			all = append(all, b)
		}
		if got := repository.KeyWarnings(all); (len(got) > 0) != warns {
			t.Errorf("%s: got the warnings %q", backups, got)
		}
	}
}
