package restorecmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// restorePoint contains the flags that select an earlier state of a source.
type restorePoint struct {
	fs       *pflag.FlagSet
	revision revisionFlag
	moment   string
	time     time.Time // that of moment
	leaseTTL time.Duration
}

// Flags of a restore to an earlier state.
const (
	toRevisionFlag = "to-revision"
	toTimeFlag     = "to-time"
	leaseTTLFlag   = "unknown-lease-ttl"
)

// revisionFlag is a revision, or end for the end of the log.
type revisionFlag int64

func (r *revisionFlag) Type() string { return "revision" }

func (r *revisionFlag) String() string {
	switch *r {
	case 0:
		return ""
	case changelog.End:
		return "end"
	}
	return strconv.FormatInt(int64(*r), 10)
}

func (r *revisionFlag) Set(s string) error {
	if s == "end" {
		*r = changelog.End
		return nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 1 || n == changelog.End {
		return errors.New("want a revision of at least 1, or end")
	}
	*r = revisionFlag(n)
	return nil
}

func (p *restorePoint) bind(fs *pflag.FlagSet) {
	p.fs = fs
	fs.Var(&p.revision, toRevisionFlag, "restore the state at this revision, or end for the end of the change log (default the newest backup)")
	fs.StringVar(&p.moment, toTimeFlag, "", "restore the state at this time, such as 2026-01-31T12:00:00Z, or 5m for 5 minutes ago; requires a change log")
	fs.DurationVar(&p.leaseTTL, leaseTTLFlag, restore.DefaultLeaseTTL,
		"with --to-revision or --to-time, time to live of leases that SOURCE no longer contains")
}

// apply sets the options of a restore. inSource is the moment of REPO/@MOMENT. resolve completes the options.
func (p *restorePoint) apply(opts *restore.Options, inSource repository.Moment, now time.Time) (err error) {
	revision, moment := p.fs.Changed(toRevisionFlag), p.fs.Changed(toTimeFlag)
	selected := revision || moment || inSource.IsSet()
	switch {
	case revision && moment:
		return cli.Usagef("--%s and --%s cannot be used together", toRevisionFlag, toTimeFlag)
	case inSource.IsSet() && (revision || moment):
		return cli.Usagef("--%s and --%s cannot be used with REPO/@MOMENT", toRevisionFlag, toTimeFlag)
	case !selected && p.fs.Changed(leaseTTLFlag):
		return cli.Usagef("--%s requires --%s or --%s", leaseTTLFlag, toRevisionFlag, toTimeFlag)
	case !selected:
		return nil
	case p.leaseTTL < time.Second, p.leaseTTL%time.Second != 0:
		return cli.Usagef("invalid --%s %s: want whole seconds, at least 1s", leaseTTLFlag, p.leaseTTL)
	case inSource.IsSet():
		p.revision, p.time = revisionFlag(inSource.Revision), inSource.Time
	case moment:
		p.time, err = app.ParseMoment(p.moment, now)
		if err != nil {
			return cli.Usage(fmt.Errorf("--%s: %w", toTimeFlag, err))
		}
	}
	opts.ToRevision, opts.UnknownLeaseTTL = int64(p.revision), p.leaseTTL
	return nil
}

// selected returns the moment that the flags select.
func (p *restorePoint) selected() repository.Moment {
	return repository.Moment{Revision: int64(p.revision), Time: p.time}
}

// resolve replaces a relative moment by the revision that was found in the source.
func (p *restorePoint) resolve(opts *restore.Options, src *source) error {
	revision, err := restoreplan.SelectedRevision(src.opened, p.selected())
	if err != nil {
		return cli.Usage(hint.With(fmt.Errorf("%s: %w", src.Name, err), "use --%s with a revision that the snapshot contains; db info prints them", toRevisionFlag))
	}
	opts.ToRevision, p.revision = revision, revisionFlag(revision)
	return nil
}

// args returns the flags for the restore of another member.
func (p *restorePoint) args() []string {
	if p.revision == 0 {
		return nil
	}
	args := []string{"--" + toRevisionFlag, p.revision.String()}
	if p.leaseTTL != restore.DefaultLeaseTTL {
		args = append(args, "--"+leaseTTLFlag, p.leaseTTL.String())
	}
	return args
}

// warnings returns what a restore cannot bring back as it was: leases with an unknown time to live, and users that
// were changed after the snapshot.
func (p *restorePoint) warnings(revision int64, ttls restore.UnknownTTLs, oldUsers int64) (all []string) {
	if ttls.UnknownLeases > 0 {
		ttl := p.leaseTTL.String()
		if p.fs != nil { // the command has the flag
			ttl += " (--" + leaseTTLFlag + ")"
		}
		all = append(all, fmt.Sprintf("the time to live of %s with %s at revision %d is unknown, and is set to %s",
			output.Count(ttls.UnknownLeaseKeys, "key"), output.Count(ttls.UnknownLeases, "lease"), revision, ttl))
	}
	if oldUsers > 0 {
		all = append(all, fmt.Sprintf("users and roles are restored from revision %d, because the change log does not contain them; they were changed since, or authentication was turned on or off", oldUsers))
	}
	return all
}

// adviseOthers names the source that gives the other members the same data and the same token.
func (s *source) adviseOthers(a *app.App, o restoreOptions) {
	source := strings.Join(append([]string{s.pinned.Text}, o.point.args()...), " ")
	if o.bumpText != "auto" {
		source += " with the same --bump-revision"
	}
	if s.opened.Provisional {
		a.Warn("the change log has not reached revision %d; when it does, this command selects another backup and another cluster token, "+
			"so restore the other members from %s", s.opened.Revision, source)
		return
	}
	a.Note("restore the other members from %s, so that all members get the same data", source)
}
