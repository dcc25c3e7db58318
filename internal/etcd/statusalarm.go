package etcd

import (
	"fmt"
	"strings"
)

// ParseAlarm returns the alarm that an error in a status describes, as in "memberID:7 alarm:CORRUPT". The name is "" for other
// errors. The ID is 0 if the alarm names no member.
func ParseAlarm(statusError string) (name string, member uint64) {
	before, name, _ := strings.Cut(statusError, "alarm:")
	_, _ = fmt.Sscanf(before, "memberID:%d", &member) // etcd omits the ID 0
	return strings.TrimSpace(name), member
}

// CorruptMembers returns the members that the errors of a status name in an alarm CORRUPT. The ID is 0 if etcd does not
// know which member has wrong data.
func CorruptMembers(statusErrors []string) (ids []uint64) {
	for _, text := range statusErrors {
		if name, id := ParseAlarm(text); name == "CORRUPT" {
			ids = append(ids, id)
		}
	}
	return ids
}
