package repository_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestAFileHasRecipientsOfBothKinds(t *testing.T) {
	t.Parallel()
	var want []string
	for _, kind := range []repository.KeyKind{repository.Classic, repository.PostQuantum} {
		name, err := repository.CreateIdentity(t.TempDir()+"/key", kind)
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, name)
	}
	got, err := repository.ParseRecipients([]byte("# of the team\n" + strings.Join(want, "\n\n")))
	if names := (codec.Codec{Recipients: got}).RecipientNames(); err != nil || !slices.Equal(names, want) {
		t.Errorf("got %q, %v; want %q", names, err, want)
	}
	for text, want := range map[string]string{
		want[0] + " password=secret":     "error at line 1: a line must contain only a public key",
		"# only a comment":               "no public key found",
		want[0] + "\nAGE-SECRET-KEY-1QQ": "error at line 2: a public key must begin with age1",
	} {
		if _, err := repository.ParseRecipients([]byte(text)); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// Without a recipient, a backup would be stored in clear text.
func FuzzParseRecipients(f *testing.F) {
	for _, seed := range []string{"", "#\n", "age1", "age1pq1\r\n\xff"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if all, err := repository.ParseRecipients(raw); (err == nil) != (len(all) > 0) {
			t.Errorf("got %d recipients, and the error %v", len(all), err)
		}
	})
}
