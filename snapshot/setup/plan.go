// Package setup decides the settings of a repository for scheduled backups, and proves that its store and its key work.
//
// [New] joins the stored settings and the given ones. [Plan.ProbeStore] looks at the store and adds the defaults, and
// [Plan.FindKey] chooses the key; neither changes anything. After [Plan.Prepare], the caller stores the settings, takes a
// backup, and reports it to [Plan.Finish]. A plan never overwrites a stored setting or a key.
package setup

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ErrRefused means that the setup could cost backups, or make them unreadable.
var ErrRefused = errors.New("refusing")

// Settings are the values of a repository or a context, by the name of their flag.
type Settings map[string][]string

// Has reports whether a setting has a value.
func (s Settings) Has(name string) bool { return s[name] != nil }

// First returns the first value of a setting, or "".
func (s Settings) First(name string) string {
	if values := s[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// Conflicts returns the sorted names of the settings for which other values are given.
func (s Settings) Conflicts(given Settings) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if s.Has(name) && !slices.Equal(s[name], given[name]) {
			names = append(names, name)
		}
	}
	return names
}

func (s Settings) setDefault(name string, values ...string) {
	if !s.Has(name) && values != nil {
		s[name] = values
	}
}

// Request describes the repository to set up.
type Request struct {
	URL    string
	Stored Settings
	Given  Settings // one without values turns a default rule off

	// KeyFile is where a new key goes, in the directory with all settings.
	KeyFile  string
	KeyKind  repository.KeyKind // of a new key
	NoPrune  bool               // the job must not delete backups
	WasSetUp bool               // an earlier run has stored the settings
}

// A ConflictError names the stored settings that a request would change.
type ConflictError struct {
	Settings []string
	Removes  bool // they are retention rules, and the request has NoPrune
}

func (e *ConflictError) Error() string { return strings.Join(e.Settings, ", ") }

// Plan is one setup of a repository. Its methods fill in the fields.
type Plan struct {
	Request
	Settings Settings // to store

	Key        string // the file with the secret key; "" if this machine has none
	CreatesKey bool

	CannotRead   bool     // the credentials may not list or not read the backups
	CannotDelete bool     // the credentials may not delete
	Unproven     []string // the claims that could not be proven, with the reason

	store      store.Store
	listing    *repository.Listing // from before the first backup
	cannotList bool
	claim      string // the object that reserves the creation of the key; see claimKey
	remarks    hint.Remarks
}

// New returns a plan with the stored and the given settings, or a ConflictError.
func New(r Request) (*Plan, error) {
	if other := r.Stored.Conflicts(r.Given); other != nil {
		return nil, &ConflictError{Settings: other}
	}
	p := &Plan{Request: r, Settings: Settings{}}
	for _, source := range []Settings{r.Stored, r.Given} {
		for name, values := range source {
			p.Settings.setDefault(name, values...)
		}
	}
	return p, p.checkNoPrune()
}

// ShareStore makes a bucket without an endpoint one at the server of another repository, whose credentials it has.
func (p *Plan) ShareStore(url string, settings Settings) {
	if !IsSameServer(p.URL, p.Settings, url, settings) && (!IsSameKind(p.URL, url) || endpointOf(p.Settings) != "") {
		return
	}
	bucketOf := func(url string) string {
		_, rest := store.CutScheme(url)
		bucket, _, _ := strings.Cut(rest, "/")
		return bucket
	}
	for name, values := range settings {
		isOfBucket := name == "s3-sse" || name == "s3-assume-unlocked" || (name == "s3-region" && endpointOf(settings) == "")
		isAccess := strings.HasPrefix(name, "s3-") || strings.HasPrefix(name, "azure-")
		if isAccess && (!isOfBucket || bucketOf(url) == bucketOf(p.URL)) {
			p.Settings.setDefault(name, values...)
		}
	}
}

// IsSameKind reports whether two locations are both in S3, or both in Azure.
func IsSameKind(url, other string) bool {
	scheme, _ := store.CutScheme(url)
	otherScheme, _ := store.CutScheme(other)
	return store.IsRemote(url) && scheme == otherScheme
}

// IsSameServer reports whether two repositories are in buckets of one service.
func IsSameServer(url string, settings Settings, otherURL string, other Settings) bool {
	return IsSameKind(url, otherURL) && endpointOf(settings) == endpointOf(other)
}

func endpointOf(s Settings) string {
	return strings.TrimSuffix(cmp.Or(s.First("s3-endpoint"), s.First("azure-endpoint")), "/")
}

// TakeRemarks returns the remarks that are new since its last call.
func (p *Plan) TakeRemarks() (remarks hint.Remarks) {
	remarks, p.remarks = p.remarks, nil
	return remarks
}

// AddUnproven records a claim that could not be proven, with the reason.
func (p *Plan) AddUnproven(claim string) { p.Unproven = append(p.Unproven, claim) }
