package etcd

import (
	"fmt"
	"strings"
)

// CorruptMembers returns the members that the errors of a status name in an alarm CORRUPT, as in "memberID:7 alarm:CORRUPT".
// The ID is 0 if etcd does not know which member has wrong data.
func CorruptMembers(statusErrors []string) (ids []uint64) {
	for _, text := range statusErrors {
		if strings.Contains(text, "CORRUPT") {
			var id uint64
			_, _ = fmt.Sscanf(text, "memberID:%d", &id) // etcd omits the ID 0
			ids = append(ids, id)
		}
	}
	return ids
}
