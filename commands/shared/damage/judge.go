package damage

import (
	"context"
	"fmt"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// Ruling says whether a command may accept a data directory.
type Ruling struct {
	// Damage is the evidence against the directory, or "" if the command may accept it.
	Damage string
	// Warning is what the user must know about an accepted directory, or "".
	Warning string
	// IsForced means that only --force lets the directory pass, so a suggested restore needs that flag too.
	IsForced bool
}

// Judge compares the keys of a data directory with its WAL, which finds what no check of the structure can: a database that
// is well formed, but outdated in parts or of another history. A directory that cannot be judged is accepted with a warning.
//
// Judge prints nothing, so it can run beside other work. It returns an error only if ctx has ended.
func Judge(ctx context.Context, a *app.App, source rescue.Source) (Ruling, error) {
	found := judgeIfStopped(ctx, source)
	if ctx.Err() != nil {
		return Ruling{}, context.Cause(ctx)
	}
	return rule(found, source.Path, a.Global.Force), nil
}

// judgeIfStopped asks the judge, unless etcd changes the files. etcd can also start while they are read.
func judgeIfStopped(ctx context.Context, source rescue.Source) rescue.Judgement {
	inUse := rescue.Judgement{Skipped: "a running etcd uses the directory"}
	if InUse(source.Path) {
		return inUse
	}
	found, err := rescue.Judge(ctx, source)
	switch {
	case InUse(source.Path):
		return inUse
	case err != nil:
		return rescue.Judgement{Skipped: err.Error()}
	}
	return found
}

func rule(found rescue.Judgement, dir string, force bool) Ruling {
	switch {
	case found.Refutation != "" && force:
		return Ruling{IsForced: true, Warning: fmt.Sprintf("--force accepts %s, although keys may be missing or outdated: %s", dir, found.Refutation)}
	case found.Refutation != "":
		return Ruling{Damage: found.Refutation}
	case found.Skipped != "":
		return Ruling{Warning: fmt.Sprintf("the keys of %s were not compared with its WAL: %s", dir, found.Skipped)}
	}
	return Ruling{}
}

// Warn prints the warning, if there is one.
func (r Ruling) Warn(a *app.App) {
	if r.Warning != "" {
		a.Warn("%s", r.Warning)
	}
}
