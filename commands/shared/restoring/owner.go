package restoring

import (
	"fmt"
	"os/user"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// parseOwner reads USER or USER:GROUP, by name or number.
func parseOwner(text string) (*owner.IDs, error) {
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

// ownerName converts UID:GID to names if the system knows them.
func ownerName(ids string) string {
	uid, gid, _ := strings.Cut(ids, ":")
	if u, err := user.LookupId(uid); err == nil {
		uid = u.Username
	}
	if g, err := user.LookupGroupId(gid); err == nil {
		gid = g.Name
	}
	return uid + ":" + gid
}

// ownerWarning returns a warning if the restored files have another owner than the
// old files, so that etcd may not be able to read them, else "".
func ownerWarning(r *restore.Restored) string {
	if r.Owner == nil || r.Before == nil || r.Owner.UID == r.Before.UID {
		return ""
	}
	name := func(o *owner.IDs) string { return ownerName(fmt.Sprintf("%d:%d", o.UID, o.GID)) }
	paths := []string{r.DataDir}
	if !strings.HasPrefix(r.WALDir, r.DataDir) {
		paths = append(paths, r.WALDir)
	}
	return fmt.Sprintf("the restored files belong to %s, but the old files belonged to %s. If etcd runs as %s, it cannot open the restored files: restore with --owner, or change the owner:%s",
		name(r.Owner), name(r.Before), name(r.Before), hint.Command(append([]string{"chown", "-R", name(r.Before)}, paths...)...))
}
