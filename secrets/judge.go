package secrets

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// maxClasses is the maximum number of classes. The stored data can contain any
// number of key names that are not in the configuration.
const maxClasses = 10_000

// class is what stored versions have in common. There are few classes, so each
// version only needs a pointer to one. State is "" if the version is exempt,
// or was only searched for credentials.
type class struct {
	Resource string
	State    State
	Provider string
	Key      string
	open     openResult
	// hasWrongKey means that the configuration has keys with the name of Key, but they do not decrypt the version.
	hasWrongKey bool
	rules       string // names of the rules that found a possible credential
	number      uint32 // unique for each judge, starting at 1
}

// openResult is the result of a decryption that counts for the verdict.
type openResult struct {
	checked  bool
	reason   string // why the value cannot be decrypted; "" if it can
	noAnswer bool   // the KMS plugin did not answer
}

// worthNaming reports whether findings list the versions of the class.
func (c *class) worthNaming() bool {
	return c.State.worthNaming() || c.open.reason != "" || c.rules != ""
}

// stored is a version of an object as it was found.
type stored struct {
	etcdKey, value []byte
	complete       bool // value includes the end
	opened         bool // the keys are tried on it
	served         bool // it is a current value of a live cluster, which the API server must be able to read
	stamp
}

// stamp says when a version was written, and in which file it was found.
type stamp struct {
	create, mod int64
	index       uint64 // in the WAL
	file        string // relative to the data directory, in Other
}

// version is a judged version of an object. It keeps the name only if findings
// may list it, because there can be millions of versions.
type version struct {
	class *class // nil for a deletion
	name  *named
}

// named identifies a version in findings.
type named struct {
	etcdKey string
	stamp
}

// judge determines the state of stored values. It is safe for concurrent use.
type judge struct {
	opts  Options
	scope *scope
	keys  *kube.Opener // has the keys of the configuration, and asks no KMS plugin; nil without a configuration
	rules []rule       // to find credentials; nil if they are not requested

	mu      sync.Mutex
	classes map[class]*class
}

func newJudge(opts Options, s *scope) *judge {
	j := &judge{opts: opts, scope: s, classes: make(map[class]*class)}
	if opts.Config != nil {
		j.keys = kube.NewOpener(opts.Config, nil)
	}
	if opts.Detect {
		j.rules = rules()
	}
	return j
}

// value judges a stored value. ok is false if too much of it is missing.
func (j *judge) value(ctx context.Context, k kube.Key, v stored) (judged version, ok bool) {
	s := j.opts.Config.Classify(v.value, v.complete)
	if s.Cut {
		return version{}, false
	}
	gr := kube.GroupResource{Group: k.Group, Resource: k.Resource}
	c := class{Resource: gr.String()}
	if isAccepted := s.Format.Plain() && isExempt(j.opts.Config, gr); j.scope.judges(gr) && !isAccepted {
		c.State, c.Provider, c.Key = j.state(gr, s), s.Provider, s.Key
		if v.opened && s.Format == kube.Encrypted && !hasOtherAPIServer(j.opts.Config, gr) {
			j.tryKeys(ctx, &c, k, v)
		}
	}
	if j.rules != nil && s.Format.Plain() && isSearched(gr, k.Name) {
		c.rules = detect(j.rules, k.Name, v.value)
	}
	return j.version(c, v.etcdKey, v.stamp), true
}

// version returns a version of a class, with its name if findings may list it.
func (j *judge) version(c class, etcdKey []byte, at stamp) version {
	v := version{class: j.intern(c)}
	if v.class.worthNaming() {
		v.name = &named{etcdKey: string(etcdKey), stamp: at}
	}
	return v
}

// tryKeys adds to the class of an encrypted version whether it can be decrypted. Without Options.Opener, a failure counts
// only if an API server must be able to read the version.
func (j *judge) tryKeys(ctx context.Context, c *class, k kube.Key, v stored) {
	isNeeded := v.served && j.usesConfig(v.etcdKey)
	isMissing := lacksKey(j.opts.Config, c.Resource, c.Provider, c.Key)
	isOfPlugin := strings.HasPrefix(c.Provider, kube.KMS)
	opener := j.opts.Opener
	switch {
	case isNeeded && isMissing:
		c.open = openResult{checked: true, reason: keyName(c.Provider, c.Key) + " is missing"}
		return
	case opener == nil && (j.keys == nil || isMissing || isOfPlugin):
		return
	case opener == nil:
		opener = j.keys
	}
	needsLaterKey, err := opener.Test(ctx, k, v.etcdKey, v.value)
	if needsLaterKey {
		c.State = Stale
	}
	c.hasWrongKey = err != nil && j.keys != nil && !isMissing && !isOfPlugin
	switch {
	case err == nil:
		c.open.checked = j.opts.Opener != nil
	case isNeeded || j.opts.Opener != nil:
		c.open = openResult{checked: true, reason: err.Error(), noAnswer: errors.Is(err, kube.ErrPlugin)}
	}
}

func (j *judge) intern(c class) *class {
	j.mu.Lock()
	defer j.mu.Unlock()
	known := j.classes[c]
	if known == nil && len(j.classes) >= maxClasses {
		c.Key = ""
		if c.open.reason != "" {
			c.open.reason = "the value cannot be decrypted"
		}
		c.rules, _, _ = strings.Cut(c.rules, ",")
		known = j.classes[c]
	}
	if known == nil {
		c.Provider, c.Key = strings.Clone(c.Provider), strings.Clone(c.Key)
		kept := c
		kept.number = uint32(len(j.classes) + 1)
		known = &kept
		j.classes[c] = known
	}
	return known
}

// state compares how a value is stored with how the API server would write it
// now.
func (j *judge) state(gr kube.GroupResource, s kube.Storage) State {
	if s.Format == kube.Unknown {
		return Unknown
	}
	if j.opts.Config == nil || hasOtherAPIServer(j.opts.Config, gr) {
		if s.Format.Plain() {
			return Plain
		}
		return Encrypted
	}
	providers, covered := j.opts.Config.Providers(gr)
	switch {
	case s.Format.Plain() && covered && providers[0].Kind == kube.Identity:
		return PlainAsConfigured
	case s.Format.Plain():
		return Plain
	case !covered, providers[0].Name() != s.Provider:
		return Stale
	case providers[0].KMS == nil:
		return staleUnless(s.Key == providers[0].Keys[0].Name)
	}
	current := j.opts.CurrentKeys[s.Provider]
	if current == "" || s.Key == "" {
		return CurrentProvider
	}
	return staleUnless(s.Key == current)
}

func staleUnless(current bool) State {
	if current {
		return Current
	}
	return Stale
}

// worthNaming reports whether findings list the versions in this state.
func (s State) worthNaming() bool {
	return s == Plain || s == PlainAsConfigured || s == Unknown || s == Stale
}
