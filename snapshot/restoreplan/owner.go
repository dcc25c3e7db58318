package restoreplan

import (
	"fmt"
	"os/user"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// ParseOwner reads USER or USER:GROUP, by name or number.
func ParseOwner(text string) (*owner.IDs, error) {
	name, group, hasGroup := strings.Cut(text, ":")
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
		if err != nil {
			id, numErr := strconv.Atoi(name)
			if numErr != nil || !hasGroup {
				return nil, fmt.Errorf("--owner %q: no such user", name)
			}
			u = &user.User{Uid: strconv.Itoa(id)}
		}
	}
	gid := u.Gid
	if hasGroup {
		gid = group
		if g, err := user.LookupGroup(group); err == nil {
			gid = g.Gid
		}
	}
	o := &owner.IDs{}
	o.UID, err = strconv.Atoi(u.Uid)
	if err != nil {
		return nil, fmt.Errorf("--owner %q: this system has no numeric user IDs", text)
	}
	o.GID, err = strconv.Atoi(gid)
	if err != nil {
		return nil, fmt.Errorf("--owner %q: no such group", group)
	}
	return o, nil
}

// PathsWithNewOwner returns the restored directories if they belong to another user than the old ones, else nil.
func PathsWithNewOwner(r *restore.Restored) []string {
	switch {
	case r.Owner == nil || r.Before == nil || r.Owner.UID == r.Before.UID:
		return nil
	case strings.HasPrefix(r.WALDir, r.DataDir):
		return []string{r.DataDir}
	}
	return []string{r.DataDir, r.WALDir}
}
