package node

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// wantOutcome compares what a check has decided with some texts. Those that begin with "!" must be absent.
func wantOutcome(t *testing.T, name string, p *Plan, err error, texts ...string) {
	t.Helper()
	got := "passes"
	switch {
	case err != nil:
		got = err.Error() + "\n" + hint.Of(err)
	case len(p.Warnings) > 0:
		got = "warns: " + strings.Join(p.Warnings, "\n")
	}
	got += fmt.Sprintf("\nasks=%t copy=%t foreign=%d", p.MayContinue, p.isCopy, len(p.foreign))
	for _, text := range texts {
		if absent, negated := strings.CutPrefix(text, "!"); strings.Contains(got, absent) == negated {
			t.Errorf("%s: want %q in\n%s", name, text, got)
		}
	}
}

func TestWhetherASourceBelongsHere(t *testing.T) {
	t.Parallel()
	const id = "00000000000000aa"
	members := []Peer{{Name: "cp7", PeerURLs: []string{"https://10.0.0.7:2380"}}}
	own := relation{members: members, clusterID: id, sharesMember: true, sharesHistory: true, nodeHasData: true}
	moved := relation{members: members, clusterID: id, sharesHistory: true, nodeHasData: true}
	reinstalled := relation{members: members, clusterID: id, sharesMember: true, nodeHasData: true}
	newDisk := relation{members: members, clusterID: id, sharesMember: true}
	foreign := relation{members: members, clusterID: id, nodeHasData: true}
	newMachine := relation{members: members, clusterID: id}
	restore, continues := Job{Procedure: Restore}, Job{Procedure: Restore, Continues: []string{id}}
	for name, tc := range map[string]struct {
		relation relation
		job      Job
		force    bool
		want     []string
	}{
		"its own backup":            {own, restore, false, []string{"passes", "asks=false"}},
		"new names and addresses":   {moved, restore, false, []string{"passes", "asks=false"}},
		"installed again":           {reinstalled, restore, false, []string{"warns", "--continues " + id, "asks=true", "!foreign:"}},
		"installed again, declared": {reinstalled, continues, false, []string{"passes", "asks=false"}},
		"a new disk":                {newDisk, restore, false, []string{"passes", "asks=true"}},
		"foreign":                   {foreign, restore, false, []string{"refused: the source is foreign: cluster " + id + " (cp7)", "--continues " + id, "--force", "!stop", "!--lost"}},
		"a foreign plain file":      {relation{members: members, nodeHasData: true}, restore, false, []string{"refused", "--force", "!--continues"}},
		"foreign, named as lost":    {foreign, Job{Procedure: Restore, Lost: []string{"cp7"}}, false, []string{"refused"}},
		"foreign, continued":        {foreign, continues, false, []string{"warns: the source is foreign", "asks=false copy=false foreign=1"}},
		"foreign, forced":           {foreign, restore, true, []string{"warns: the source is foreign", "asks=false copy=true"}},
		"forced and continued":      {foreign, continues, true, []string{"warns", "copy=false foreign=1"}},
		"forced and lost":           {foreign, Job{Procedure: Restore, Lost: []string{"cp7"}}, true, []string{"warns", "copy=false foreign=1"}},
		"a new machine":             {newMachine, restore, false, []string{"warns: the source is foreign", "asks=true copy=false foreign=1"}},
		"a rebuild over old data":   {foreign, Job{Procedure: Rebuild}, false, []string{"warns", "asks=true copy=false foreign=1"}},
		"a forced rebuild":          {newMachine, Job{Procedure: Rebuild}, true, []string{"warns", "copy=false foreign=1"}},
		"events over the rest":      {relation{sharesMember: true, sourceRole: eventsOnly, nodeRole: mainStore}, continues, true, []string{"refused", "second etcd"}},
		"events over events":        {relation{sharesMember: true, sourceRole: eventsOnly, nodeRole: eventsOnly}, restore, false, []string{"passes"}},
	} {
		p := &Plan{Job: &tc.job}
		wantOutcome(t, name, p, tc.relation.judge(p, tc.force), tc.want...)
	}
}

func TestWhatTheOldestKeysShow(t *testing.T) {
	t.Parallel()
	keys := func(lines ...string) (all []mvccdb.Origin) { // KEY REVISION [UID]
		for _, line := range lines {
			var o mvccdb.Origin
			_, _ = fmt.Sscan(line, &o.Key, &o.CreateRevision, &o.UID)
			all = append(all, o)
		}
		return all
	}
	const ranges, namespace, event = "/registry/ranges/serviceips 2", "/registry/namespaces/default 3", "/registry/events/shop/e 4"
	for name, tc := range map[string]struct {
		ours, theirs []mvccdb.Origin
		want         bool
	}{
		"the same UID":           {keys(namespace + " a"), keys(ranges, namespace+" a"), true},
		"another installation":   {keys(ranges, namespace+" a"), keys(ranges, namespace+" b"), false},
		"plain keys":             {keys("a 2", "b 3"), keys("b 3"), true},
		"created at other times": {keys("a 2"), keys("a 3"), false},
		"alike by chance":        {keys("a 2", "b 3", "c 4"), keys("a 2", "c 3", "b 4"), false},
		"no keys":                {nil, keys("a 2"), false},
	} {
		if got := shareHistory(tc.ours, tc.theirs); got != tc.want {
			t.Errorf("%s: shared is %t", name, got)
		}
	}
	for name, tc := range map[string]struct {
		oldest []mvccdb.Origin
		want   role
	}{
		"all objects":    {keys("compact_rev_key 1", event, namespace), mainStore},
		"events":         {keys(event), eventsOnly},
		"expired events": {keys("compact_rev_key 2"), eventsOnly},
		"other keys":     {keys("/app/events/a 2"), noKubernetes},
		"another prefix": {keys("/kube/namespaces/default 2", "compact_rev_key 3"), noKubernetes},
	} {
		if got := roleOf(tc.oldest, "/registry"); got != tc.want {
			t.Errorf("%s: role %d, want %d", name, got, tc.want)
		}
	}
}

func TestWhichMembersAreShared(t *testing.T) {
	t.Parallel()
	ours := []Peer{{Name: "cp1", PeerURLs: []string{"https://10.0.0.1:2380"}}, {PeerURLs: []string{"https://10.0.0.2:2380"}}}
	for theirs, want := range map[[2]string]bool{
		{"cp1", "https://10.0.0.9:2380"}: true, {"cp9", "http://10.0.0.2:2380"}: true,
		{"", "https://10.0.0.9:2380"}: false, {"events", "https://10.0.0.1:2382"}: false,
	} {
		if got := shareMember(ours, []Peer{{Name: theirs[0], PeerURLs: theirs[1:]}}); got != want {
			t.Errorf("%q: shared is %t", theirs, got)
		}
	}
}

func TestWhetherEtcdCanStartWithTheData(t *testing.T) {
	t.Parallel()
	of36 := []string{"3.6", "3.7"}
	for name, tc := range map[string]struct {
		versions versions
		want     string
	}{
		"the same version":      {versions{bootsIn: of36, installed: "3.6"}, "passes"},
		"the next version":      {versions{bootsIn: of36, installed: "3.7"}, "passes"},
		"an older etcd":         {versions{bootsIn: of36, installed: "3.5"}, "needs etcd 3.6, but this node has 3.5"},
		"two versions later":    {versions{bootsIn: []string{"3.5", "3.6"}, installed: "3.7"}, "warns:  is for etcd 3.5 or 3.6"},
		"newer than etcdkit":    {versions{bootsIn: []string{"3.7"}, installed: "3.8"}, "passes"},
		"unknown, as before":    {versions{bootsIn: of36, ofOwnData: "3.6"}, "passes"},
		"unknown, newer data":   {versions{bootsIn: of36, ofOwnData: "3.5"}, "warns: the version of this node's etcd is unknown"},
		"unknown, without data": {versions{bootsIn: of36}, "warns: the version of this node's etcd is unknown"},
		"unknown data":          {versions{installed: "3.6"}, "warns: the version of etcd was not checked"},
	} {
		p := &Plan{}
		wantOutcome(t, name, p, tc.versions.judge(p), tc.want)
	}
	for name, tc := range map[string]struct {
		rooms []room
		want  []string
	}{
		"just enough":     {[]room{{need: 9, free: 9}}, []string{"passes"}},
		"a full WAL disk": {[]room{{need: 9, free: 9}, {folder: "/wal", need: 9, free: 8}}, []string{"refused: /wal has 8 B free", "free 1 B", "!rm"}},
		"with old data":   {[]room{{need: 9, setAside: []string{"/d/member.old-1"}}}, []string{"refused", "rm -r /d/member.old-1"}},
		"unknown":         {[]room{{need: 9, err: errors.ErrUnsupported}}, []string{"warns: the free space"}},
	} {
		p := &Plan{}
		wantOutcome(t, name, p, judgeRoom(p, tc.rooms), tc.want...)
	}
}

func TestWhetherTheAPIServerCanReadTheSecrets(t *testing.T) {
	t.Parallel()
	fileWith := func(providers string) bundle.File {
		return bundle.File{Name: "etc/enc.yaml", Content: []byte("apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n" +
			"resources: [{resources: [secrets], providers: [" + providers + "]}]")}
	}
	secret := base64.StdEncoding.EncodeToString([]byte("0123456789abcdef"))
	fits := fileWith("{kms: {name: vault, endpoint: 'unix:///no/kms.sock'}}")
	other := fileWith("{aescbc: {keys: [{name: key1, secret: " + secret + "}]}}")
	with := func(f bundle.File) encryption {
		return encryption{file: "/enc.yaml", config: kube.EncryptionConfigsIn([]bundle.File{f})[0]}
	}
	value := []byte("k8s:enc:kms:v1:vault:\x00\x04" + strings.Repeat("x", 100))
	encrypted := apiserver.Sample{Storage: kube.Classify(value), Object: kube.Key{Resource: "secrets"}, Value: value}
	plain := apiserver.Sample{Storage: kube.Storage{Format: kube.Protobuf}}
	for name, tc := range map[string]struct {
		node    encryption
		secret  apiserver.Sample
		saved   []bundle.File
		readErr error
		force   bool
		want    []string
	}{
		"no encryption":     {secret: plain, want: []string{"passes"}},
		"no flag":           {secret: encrypted, want: []string{"refused", "kms:v1:vault: it has no --encryption-provider-config", "does not have the key"}},
		"the backup has it": {secret: encrypted, saved: []bundle.File{other, fits}, want: []string{"refused", "has the key in its file /etc/enc.yaml", "  extract"}},
		"it has another":    {secret: encrypted, saved: []bundle.File{other}, want: []string{"does not have the key", "!" + secret}},
		"unreadable files":  {secret: encrypted, readErr: errors.ErrUnsupported, want: []string{"refused", "may have the key"}},
		"a missing file":    {node: encryption{file: "/enc.yaml"}, secret: encrypted, want: []string{"refused", "/enc.yaml is missing", "put that file at /enc.yaml"}},
		"another key":       {node: with(other), secret: encrypted, want: []string{"refused", "add its keys to /enc.yaml", "!" + secret}},
		"no identity":       {node: with(other), secret: plain, want: []string{"refused", "lacks the provider identity"}},
		"no plugin yet":     {node: with(fits), secret: encrypted, want: []string{"warns", "unix:///no/kms.sock was not found"}},
		"forced":            {secret: encrypted, force: true, want: []string{"warns: the API server could not read"}},
		"unknown":           {node: encryption{unknown: errors.ErrUnsupported}, secret: encrypted, want: []string{"warns", "not checked"}},
		"unknown and plain": {node: encryption{unknown: errors.ErrUnsupported}, secret: plain, want: []string{"passes"}},
	} {
		source := &Contents{WriteFiles: []string{"extract"}, NodeFiles: func(context.Context) ([]bundle.File, error) { return tc.saved, tc.readErr }}
		whereIsKey := func(unreadable []apiserver.Sample) string { return source.whereIsKey(t.Context(), unreadable) }
		p := &Plan{}
		wantOutcome(t, name, p, tc.node.judge(t.Context(), p, tc.force, []apiserver.Sample{tc.secret}, whereIsKey), tc.want...)
	}
}
