package cluster_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

func TestAlarmsContainTheMemberIDInHexadecimal(t *testing.T) {
	b, err := json.Marshal(cluster.Status{Alarms: []cluster.Alarm{{Kind: "NOSPACE", MemberID: 0xd244d4dcee365e75}}})
	want := `"alarms":[{"kind":"NOSPACE","memberID":15151469091735625333,"memberIDHex":"d244d4dcee365e75"}]`
	if err != nil || !strings.Contains(string(b), want) {
		t.Errorf("got %v, %s; want %s in it", err, b, want)
	}
}
