package ask

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

func TestParseAlarm(t *testing.T) {
	for text, want := range map[string]cluster.Alarm{
		"memberID:10501334649042878790 alarm:NOSPACE ": {Kind: "NOSPACE", MemberID: 10501334649042878790},
		"memberID:7  alarm:CORRUPT":                    {Kind: "CORRUPT", MemberID: 7},
		"alarm:NOSPACE":                                {Kind: "NOSPACE", MemberID: 0},
		"etcdserver: no leader":                        {},
		"":                                             {},
	} {
		got, ok := parseAlarm(text)
		if got != want || ok != (want != cluster.Alarm{}) {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, ok, want)
		}
	}
}

func FuzzParseAlarm(f *testing.F) {
	f.Add("memberID:10501334649042878790 alarm:NOSPACE ")
	f.Fuzz(func(t *testing.T, text string) {
		if alarm, ok := parseAlarm(text); ok && alarm.Kind == "" {
			t.Errorf("%q: an alarm without a kind", text)
		}
	})
}
