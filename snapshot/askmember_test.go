package snapshot

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// memberWith starts a member and writes pairs such as "a=1", from revision 2 on.
func memberWith(t *testing.T, pairs ...string) *clientv3.Client {
	t.Helper()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	return client
}

func TestAskingAMemberAboutABackup(t *testing.T) {
	t.Parallel()
	repo := repositorytest.New()
	repo.Objects["db"] = snapshottest.Take(t, memberWith(t, "a=1", "b=2", "c=3", "d=4", "e=5", "f=6", "g=7", "h=8", "i=9", "j="+strings.Repeat("0", 2000)))
	repo.Objects["zeros"], repo.Objects["encrypted"] = make([]byte, 100), []byte("age-encryption.org/v1\n")
	client := memberWith(t, "a=1", "b=2", "c=other", "other=4", "e=5", "a=later", "e=later")
	ask := func(name, key string, b repository.Backup, want relation) {
		t.Helper()
		if got, why := (&candidate{client: client}).askAbout(t.Context(), repo, key, &b); got != want || (why != "") != (want == another) {
			t.Errorf("%s: got %v, %q; want %v", name, got, why, want)
		}
	}
	upTo := func(revision int64) repository.Backup {
		return repository.Backup{Revision: revision}
	}
	ask("the same change, overwritten since", "db", upTo(2), same)
	ask("another value", "db", upTo(4), another)
	ask("another key", "db", upTo(5), another)
	ask("the member has not reached the revision", "db", upTo(10), unproven)
	for _, key := range []string{"missing", "zeros", "encrypted"} {
		ask(key+" data", key, upTo(2), unproven)
	}
	encrypted, damaged := upTo(2), upTo(2)
	encrypted.Recipients, damaged.Problem = []string{"age1"}, repository.MissingData
	ask("an encrypted backup", "db", encrypted, unproven)
	ask("a damaged backup", "db", damaged, unproven)

	if _, err := client.Compact(t.Context(), 8); err != nil {
		t.Fatal(err)
	}
	ask("compacted, all keys have changed", "db", upTo(2), unproven)
	ask("compacted, an unchanged key is the same", "db", upTo(3), same)
	ask("compacted, an unchanged key differs", "db", upTo(6), another)
}

// The request to the member stays small: 32 changes of each end, and only four large values.
func TestAskingAMemberUsesFewChanges(t *testing.T) {
	t.Parallel()
	var pairs []string
	for revision := 2; revision <= 80; revision++ {
		size := map[int]int{72: 16 << 10, 73: 16<<10 + 1, 74: 20000, 75: 20000, 76: 20000, 77: 20000, 78: 16 << 10}[revision]
		pairs = append(pairs, fmt.Sprintf("k%d=%s", revision, strings.Repeat("v", size)))
	}
	repo := repositorytest.New()
	repo.Objects["db"] = snapshottest.Take(t, memberWith(t, pairs...))
	var got, want []int64
	for revision := int64(80); revision >= 2; revision-- {
		if revision != 73 && (revision >= 48 || revision <= 33) {
			want = append(want, revision)
		}
	}
	oldest, newest, err := readChanges(t.Context(), repo, "db", 80)
	for _, kv := range append(newest, oldest...) {
		got = append(got, kv.ModRevision)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got the revisions %v, %v; want %v", got, err, want)
	}
	repo.Errs["Get db"] = store.ErrDenied
	if _, _, err := readChanges(t.Context(), repo, "db", 80); err == nil {
		t.Error("no error for a backup that cannot be read")
	}
}

func TestAskingAMemberComparesTheWholeChange(t *testing.T) {
	t.Parallel()
	for _, other := range []*mvccpb.KeyValue{{CreateRevision: 1}, {ModRevision: 1}, {Version: 1}, {Value: []byte("v")}} {
		if sameChange(&mvccpb.KeyValue{}, other) || !sameChange(other, other) {
			t.Errorf("%v is not compared", other)
		}
	}
}

// etcd does not notice that a put overlaps a deletion of all keys from some key on.
func TestAKeyThatItsTransactionDeletesProvesNoOtherHistory(t *testing.T) {
	t.Parallel()
	client, repo := memberWith(t, "a=1"), repositorytest.New()
	if _, err := client.Txn(t.Context()).Then(clientv3.OpPut("z", "1"), clientv3.OpDelete("y", clientv3.WithFromKey())).Commit(); err != nil {
		t.Fatal(err)
	}
	repo.Objects["db"] = snapshottest.Take(t, client)
	b := &repository.Backup{Revision: 3}
	if got, why := (&candidate{client: client}).askAbout(t.Context(), repo, "db", b); got != same {
		t.Errorf("got %v, %q; want the same history", got, why)
	}
}

// The deletions at the end of a transaction can be in a page beyond the part of the backup that is read.
func TestOnlyWholeTransactionsAreCompared(t *testing.T) {
	t.Parallel()
	client, repo := memberWith(t), repositorytest.New()
	for range 50 {
		var ops []clientv3.Op
		for i := range 100 {
			ops = append(ops, clientv3.OpPut(fmt.Sprint("z", i), strings.Repeat("v", 1100)))
		}
		if _, err := client.Txn(t.Context()).Then(append(ops, clientv3.OpDelete("y", clientv3.WithFromKey()))...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	repo.Objects["db"] = snapshottest.Take(t, client)
	if oldest, newest, err := readChanges(t.Context(), repo, "db", 51); err != nil || len(oldest)+len(newest) > 0 {
		t.Errorf("got %d changes, %v; want none, because all keys were deleted", len(oldest)+len(newest), err)
	}
}
