package etcdlog

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestExportsGiveTheSameEvents(t *testing.T) {
	t.Parallel()
	plain := strings.TrimSpace(line(0, "trace", `"duration":"3s","steps":["'process raft request'  (duration: 1s)","'compare'  (duration: 2s)"]`))
	want := Event{Kind: Trace, Time: noon, Took: 3 * time.Second, Steps: Steps{Raft: time.Second, Store: 2 * time.Second}}
	var byName map[string]json.RawMessage
	if err := json.Unmarshal([]byte(plain), &byName); err != nil {
		t.Fatal(err)
	}
	sorted, _ := json.Marshal(byName)
	quoted := strconv.Quote(plain)
	k0s := `time="2026-03-01 12:00:00" level=info msg=` + quoted + ` component=etcd stream=stderr`
	const count = 2000 // more than fits into one line
	lines := func(record string) string { return strings.Repeat(record+"\n", count) }
	array := func(record string) string { return "[" + strings.Repeat(record+",", count-1) + record + "]" }
	for name, log := range map[string]string{
		"sorted fields":        lines(string(sorted)),
		"k0s":                  lines("Mar 01 12:00:00 cp1 k0s[700]: " + k0s),
		"k0s, journal as JSON": lines(`{"MESSAGE":` + strconv.Quote(k0s) + `}`),
		"logcli":               lines(`{"labels":{"level":"warn"},"line":` + quoted + `,"timestamp":"2026-03-01T12:00:00Z"}`),
		"Loki":                 `{"status":"success","data":{"result":[{"stream":{"level":"warn"},"values":` + array(`["1",`+quoted+`]`) + `}]}}`,
		"CloudWatch":           `{"events":` + array(`{"timestamp":1,"message":`+quoted+`}`) + `}`,
		"CloudWatch, indented": lines("  {\n    \"message\": " + strconv.Quote(`{"log":`+quoted+`}`) + ",\n  },"),
		"stern":                lines(`{"message":` + quoted + `,"podName":"etcd-cp1"}`),
		"stern, extjson":       lines(`{"pod": "etcd-cp1", "message": ` + string(sorted) + `}`),
		"Fluent Bit":           lines(`{"log":` + quoted + `,"date":1.5}`),
		"Fluent Bit, file":     lines(`kube.etcd: [1.5, {"stream":"stderr","log":` + quoted + `}]`),
		"Fluent Bit, merged":   lines(`{"kubernetes":{"msg":"other"},` + plain[1:]),
		"an array":             array(plain),
		"an array of strings":  array(quoted),
	} {
		if got, _ := readAll(t, log); !slices.Equal(got[:min(1, len(got))], []Event{want}) || len(got) != count {
			t.Errorf("%s: got %d events: %+v", name, len(got), got[:min(1, len(got))])
		}
	}
}

func TestAClientIsNotAServer(t *testing.T) {
	t.Parallel()
	log := line(0, "retrying of unary invoker failed", `"attempt":0`) + line(0, "Auto sync endpoints failed.", `"logger":"etcd-client"`)
	if _, lines := readAll(t, log); lines != (Lines{Unknown: 2}) {
		t.Errorf("got %+v", lines)
	}
}

func TestARestartOfK3sIsOneStopAndOneStart(t *testing.T) {
	t.Parallel()
	const own, temporary = `"data-dir":"/k3s/server/db/etcd"`, `"data-dir":"/k3s/server/db/etcd-tmp"`
	events, _ := readAll(t, line(0, "closing etcd server", own)+line(0, "closed etcd server", own)+
		line(0, "starting an etcd server", temporary)+line(0, "ready to serve client requests", `"a":1`)+
		line(0, "starting an etcd server", own)+line(0, "closing etcd server", temporary)+line(0, "ready to serve client requests", `"a":1`))
	var got []Kind
	for _, e := range events {
		got = append(got, e.Kind)
	}
	if want := []Kind{Stop, Start, Ready}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
