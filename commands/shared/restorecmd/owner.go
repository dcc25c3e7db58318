package restorecmd

import (
	"fmt"
	"os/user"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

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
	paths := restoreplan.PathsWithNewOwner(r)
	if paths == nil {
		return ""
	}
	name := func(o *owner.IDs) string { return ownerName(fmt.Sprintf("%d:%d", o.UID, o.GID)) }
	return fmt.Sprintf("the restored files belong to %s, but the old files belonged to %s. If etcd runs as %s, it cannot open the restored files: restore with --owner, or change the owner:%s",
		name(r.Owner), name(r.Before), name(r.Before), hint.Command(append([]string{"chown", "-R", name(r.Before)}, paths...)...))
}
