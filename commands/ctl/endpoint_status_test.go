package ctl

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestAnAlarmInAStatusNamesItsMemberAsOtherCommandsDo(t *testing.T) {
	t.Parallel()
	alarm := &pb.AlarmMember{MemberID: 0xa1, Alarm: pb.AlarmType_NOSPACE}
	for text, want := range map[string]string{
		alarm.String():                 "alarm NOSPACE on member 00000000000000a1",
		"memberID:161  alarm:NOSPACE ": "alarm NOSPACE on member 00000000000000a1",
		"etcdserver: no leader":        "etcdserver: no leader",
	} {
		if got := statusError(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
