package etcdlog

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const (
	jsonLine = `{"level":"warn","ts":"2026-03-01T12:00:00.000Z","caller":"txn/util.go:93","msg":"apply request took too long","took":"1.5s",` +
		`"expected-duration":"100ms","prefix":"read-only range ","request":"key:\"/a/\\303\\251\" range_end:\"/b\" ","response":"range_response_count:7 size:900"}`
	consoleLine = "2026-03-01T13:00:00.000+0100\twarn\ttxn/util.go:93\tapply request took too long\t" + `{"took": "1.5s", "expected-duration": "100ms", ` +
		`"prefix": "read-only range ", "request": "key:\"/a/\\303\\251\"  range_end:\"/b\"", "response": "range_response_count:7 size:900"}`
)

// line returns a message of etcd at a time after noon.
func line(after time.Duration, text, fields string) string {
	return fmt.Sprintf(`{"level":"warn","ts":%q,"msg":%q,%s}`+"\n", noon.Add(after).Format(time.RFC3339Nano), text, fields)
}

func readAll(t testing.TB, log string) (events []Event, lines Lines) {
	t.Helper()
	r := Reader{Visit: func(e Event) {
		for _, text := range []*string{&e.Peer, &e.Request.Key, &e.Request.Client, &e.Request.Call} {
			*text = strings.Clone(*text)
		}
		events = append(events, e)
	}}
	if err := r.Read(t.Context(), strings.NewReader(log)); err != nil {
		t.Fatal(err)
	}
	return events, r.Lines
}

func zipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return out.String()
}

func TestAllFormsOfALineGiveOneEvent(t *testing.T) {
	t.Parallel()
	want := []Event{{Kind: SlowApply, Time: noon, Took: 1500 * time.Millisecond, Request: Request{Key: "/a/é", IsRange: true, Keys: 7, Bytes: 900}}}
	for _, text := range []string{jsonLine, consoleLine} {
		quoted, _ := json.Marshal(text + "\n")
		utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text + "\r\n")
		for name, log := range map[string]string{
			"plain":                text,
			"Windows":              "\ufeff" + text + "\r\n\r\n",
			"PowerShell":           utf16,
			"gzip":                 zipped(text),
			"kubectl --timestamps": "2026-03-01T12:00:00.000123456Z " + text,
			"kubectl --prefix":     "[pod/etcd-cp1/etcd] " + text,
			"CRI":                  "2026-03-01T12:00:00.000123456Z stderr F " + text,
			"CRI, split":           "2026-03-01T12:00:00Z stderr P " + text + "\n2026-03-01T12:00:00Z stderr F " + jsonLine,
			"Docker":               `{"log":` + string(quoted) + `,"stream":"stderr","time":"2026-03-01T12:00:00Z"}`,
			"journalctl":           "Mar 01 13:00:00 cp1 k3s[820]: " + text,
			"journalctl, colors":   "Mar 01 13:00:00 cp1 etcd[820]: \x1b[0;1;33m" + text + "\x1b[0m",
			"journalctl -o json":   `{"_PID":"1","MESSAGE":` + string(quoted) + `}`,
			"syslog":               "Mar  1 13:00:00 cp1 etcd[820]: " + strings.ReplaceAll(text, "\t", "#011"),
			"pasted":               "    " + strings.ReplaceAll(text, "\t", "   "),
			"very long":            text + strings.Repeat(" x", maxLineBytes),
		} {
			got, lines := readAll(t, log)
			if diff := cmp.Diff(want, got); diff != "" || lines != (Lines{Understood: 1}) {
				t.Errorf("%s, %+v:\n%s", name, lines, diff)
			}
		}
	}
}

func TestEveryKindOfLineEnd(t *testing.T) {
	t.Parallel()
	if _, lines := readAll(t, jsonLine+"\r"+jsonLine+"\r\n"+jsonLine+"\nother"); lines != (Lines{Understood: 3, Unknown: 1}) {
		t.Errorf("got %+v", lines)
	}
}

func TestRequests(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]Request{
		`header:<ID:1 username:"key:" > txn:<compare:<key:"/k" > success:<request_put:<key:"/k" value_size:5 >>>`: {IsWrite: true, Key: "/k", Bytes: 5},
		`header:{ID:1}  delete_range:{key:"/k"  range_end:"/l"}`:                                                  {IsWrite: true, Key: "/k", IsRange: true},
		`header:<ID:1 > v2:<Val:"key:\"secret\" key:" Dir:"secret" >`:                                             {IsWrite: true},
		`header:<ID:1 > authenticate:<name:root simple_token:secret>`:                                             {IsWrite: true},
	} {
		events, _ := readAll(t, line(0, "apply request took too long", fmt.Sprintf(`"request":%q`, content)))
		if got := events[0].Request; got != want {
			t.Errorf("%s: got %+v, want %+v", content, got, want)
		}
	}
}

func TestTheDurationOfASnapshot(t *testing.T) {
	t.Parallel()
	for took, want := range map[string]time.Duration{"6.5s": 6500 * time.Millisecond, "6 seconds ago": 6 * time.Second, "1 minute ago": time.Minute, "now": 0} {
		events, _ := readAll(t, line(0, "successfully sent database snapshot to client", fmt.Sprintf(`"took":%q`, took)))
		if events[0].Took != want {
			t.Errorf("%s: got %s", took, events[0].Took)
		}
	}
}

func TestChangesOfTheLeader(t *testing.T) {
	t.Parallel()
	const (
		start    = "starting an etcd server"
		elected  = "raft.node: a elected leader b at term 3"
		campaign = "a is starting a new election at term 2"
		preVote  = "a [logterm: 2, index: 9, vote: c] cast MsgPreVote for b [logterm: 2, index: 9] at term 2"
		vote     = "a [term: 2] received a MsgVote message with higher term from b [term: 3]"
	)
	for name, tc := range map[string]struct {
		texts []string
		want  []Kind
	}{
		"an election":           {[]string{preVote, vote, elected}, []Kind{Election}},
		"the same leader again": {[]string{elected, "raft.node: a lost leader b at term 3", elected}, []Kind{Election}},
		"after a start":         {[]string{start, elected, "raft.node: a changed leader from a to c at term 4"}, []Kind{Start, Join, Election}},
		"the old leader":        {[]string{"a [term 2] starts to transfer leadership to b", elected}, []Kind{Transfer}},
		"no answer":             {[]string{campaign, campaign, campaign}, []Kind{Isolated}},
		"the first to start":    {[]string{start, campaign, campaign, campaign}, []Kind{Start}},
		"a third member":        {[]string{vote, elected}, []Kind{Transfer}},
	} {
		var got []Kind
		var log strings.Builder
		for _, text := range tc.texts {
			log.WriteString(line(0, text, `"logger":"raft"`))
		}
		events, _ := readAll(t, log.String())
		for _, e := range events {
			if e.Kind != Other {
				got = append(got, e.Kind)
			}
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestReadNode(t *testing.T) {
	t.Parallel()
	sync := func(minute time.Duration) string { return line(minute*time.Minute, "slow fdatasync", `"took":"2s"`) }
	file := func(content string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(content), ModTime: noon.Add(time.Hour)}
	}
	const pod = "var/log/pods/kube-system_etcd-cp1_0a1b/etcd/"
	root := fstest.MapFS{
		pod + "9.log":                      file(sync(-5) + sync(1)),
		pod + "10.log.20260301-120200.gz":  file(zipped(sync(2))),
		pod + "10.log.20260301-120300":     file(sync(3)),
		pod + "10.log.20260301-120300.tmp": file(sync(3)),
		pod + "10.log":                     file(sync(4)),

		"var/log/pods/shop_etcd-0_0a-1b/etcd/0.log": file(sync(9)),

		"log/etcd-2026-03-01T12-02-00.000.log": file(strings.Repeat(sync(-5), 50_000) + sync(1) + sync(2)),
		"log/etcd.log":                         file(sync(3) + sync(4)),
		"log/etcd-events.log":                  file(sync(9)),
	}
	for name, node := range map[string]distro.Node{"pod": {}, "file": {EtcdFlags: distro.Settings{"log-outputs": "stderr,/log/etcd.log"}}} {
		var minutes []int
		r := Reader{Since: noon, Visit: func(e Event) { minutes = append(minutes, e.Time.Minute()) }}
		if _, err := r.ReadNode(t.Context(), machinetest.New(t, root), node); err != nil || !slices.Equal(minutes, []int{1, 2, 3, 4}) {
			t.Errorf("%s: got the minutes %v, %v", name, minutes, err)
		}
		if r.Lines.Understood > 20_000 || r.Lines.Unknown > 0 {
			t.Errorf("%s: read %+v, want only the end of a large file", name, r.Lines)
		}
	}
}

func TestAWriteThatWaitsForACommitIsNotComputing(t *testing.T) {
	t.Parallel()
	for step, want := range map[string]time.Duration{"marshal mvccpb.KeyValue": 0, "assemble the response": 864 * time.Millisecond} {
		events, _ := readAll(t, line(0, "trace[1] put", `"duration":"868ms","steps":["trace[1] '`+step+`'  (duration: 864ms)"]`))
		if got := events[0].Steps.Computing; got != want {
			t.Errorf("%s counts as %s of computing, want %s", step, got, want)
		}
	}
}
