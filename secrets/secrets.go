// Package secrets reports which Kubernetes objects are encrypted at rest and
// which are in clear text, judged by the stored bytes of a live cluster, a
// snapshot or a data directory. If it has the keys, it tests them on each value. The
// content of an object never appears in a result, an error or a log.
//
// Other programs can rely on what the examples of [ScanCluster] and [ScanDataDir] use.
// All else may change in any release.
package secrets

import (
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// Place is where a stored version of an object was found.
type Place string

// The places.
const (
	Live    Place = "live"    // current values, as a read of the cluster returns them
	History Place = "history" // older revisions and deleted objects that are not compacted yet
	Free    Place = "free"    // unused pages of the database file
	WAL     Place = "wal"     // the write-ahead log, and databases received from a leader
	Other   Place = "other"   // files in the data directory that the member does not use
)

// Places returns all places in the order in which reports list them.
func Places() []Place { return []Place{Live, History, Free, WAL, Other} }

// State is the judgement on a stored version.
type State string

// The states.
const (
	Plain             State = "plain"               // in clear text
	PlainAsConfigured State = "plain-as-configured" // in clear text, and the configuration puts identity first
	Current           State = "current"             // encrypted with the first provider and its first key
	CurrentProvider   State = "current-provider"    // encrypted by the first provider; only its plugin knows which key is current
	Stale             State = "stale"               // encrypted with another provider or key than the one for new writes
	Encrypted         State = "encrypted"           // encrypted, and no configuration was given
	Unknown           State = "unknown"             // in a format that no API server writes
)

// Credentials is a condition of FailOn that is not a State of a stored version:
// an object in clear text contains a possible credential.
const Credentials State = "credentials"

// These conditions of FailOn are about the encryption configuration, so they have no place.
const (
	ExampleKey   State = "example-key"   // it has a key that the documentation of Kubernetes publishes
	WeakProvider State = "weak-provider" // it encrypts with a provider that the CIS benchmark rejects
)

// States returns all states, the worst first.
func States() []State {
	return []State{Plain, Unknown, PlainAsConfigured, Stale, Encrypted, CurrentProvider, Current}
}

var (
	// ErrNotKubernetes means that the source has no Kubernetes objects under the
	// requested prefix, or under any prefix.
	ErrNotKubernetes = errors.New("no Kubernetes objects found")
	// ErrHit means that the scan found something that FailOn lists.
	ErrHit = errors.New("stored objects are not encrypted as required")
	// errNotOpened means that the configured keys do not decrypt a stored value.
	errNotOpened = errors.New("stored objects cannot be decrypted with the configured keys")
	// ErrIncomplete means that a place could not be read completely.
	ErrIncomplete = errors.New("the scan is incomplete")
)

// Options select what a scan looks for. The zero value scans for Secrets under
// every prefix that Kubernetes uses.
type Options struct {
	// Config is the encryption configuration, which says which resources must be
	// encrypted, and how. If it is nil, the scan checks only Secrets, and cannot
	// tell whether their provider and key are current.
	Config *kube.EncryptionConfig
	// Distribution, such as "k3s", selects the commands of the next steps if that
	// distribution owns the encryption configuration.
	Distribution string
	// KeyFiles are the files with keys on this node. The next steps begin where they show that the work has stopped.
	KeyFiles KeyFiles
	// CanEncrypt, if set, reports whether "etcdkit secrets encrypt" applies to the cluster. It is asked only if that would be a step.
	CanEncrypt func() bool
	// Prefixes are the etcd prefixes of Kubernetes, such as "/registry". If it is
	// nil, the scan detects them.
	Prefixes []string
	// Known are prefixes to scan in addition to the detected ones.
	Known []string
	// Places limits the scan. If it is nil, the scan reads every place that the
	// source has.
	Places []Place
	// CurrentKeys are the IDs of the current keys by provider name, as reported
	// by the KMS plugins.
	CurrentKeys map[string]string
	// Opener, if set, must decrypt every value in Live and History. Without it, the scan tries the keys in Config,
	// which must decrypt only the current values of a live cluster.
	Opener *kube.Opener
	// Detect also looks for credentials in all Kubernetes objects in clear text,
	// except in Secrets that are not Helm releases.
	Detect bool
	// MostNamed is the maximum number of versions to list for each place; 0 means
	// 25,000. The counts include all versions.
	MostNamed int
	// Progress, if set, receives the number of bytes read and their total.
	Progress progress.Func

	// mayBeEmpty is true if the source is known to belong to Kubernetes, even if
	// its database has no objects yet.
	mayBeEmpty bool
	// elsewhere, if set, contains the keys found outside the database, such as in the
	// write-ahead logs.
	elsewhere *kube.Finder
}

func (o Options) wants(p Place) bool {
	return o.Places == nil || slices.Contains(o.Places, p)
}

// Count is the number of stored versions with the same properties.
type Count struct {
	Resource string `json:"resource"`
	Place    Place  `json:"place"`
	State    State  `json:"state"`
	Provider string `json:"provider,omitempty"`
	Key      string `json:"key,omitempty"`
	Count    int    `json:"count"`
}

// Finding is a stored version that is in clear text, stale or in an unknown
// format.
type Finding struct {
	EtcdKey        string `json:"etcdKey"`
	Resource       string `json:"resource"`
	Namespace      string `json:"namespace,omitempty"`
	Name           string `json:"name"`
	Place          Place  `json:"place"`
	State          State  `json:"state"`
	Provider       string `json:"provider,omitempty"`
	Key            string `json:"key,omitempty"`
	Revision       int64  `json:"revision,omitempty"` // at which this version was written; 0 in the WAL, which does not store it
	CreateRevision int64  `json:"createRevision,omitempty"`
	ModRevision    int64  `json:"modRevision,omitempty"`
	Index          uint64 `json:"index,omitempty"` // of the entry in the WAL
	File           string `json:"file,omitempty"`  // relative to the data directory, in Other
}

// Unopened is a stored version that could not be decrypted.
type Unopened struct {
	EtcdKey  string `json:"etcdKey"`
	Place    Place  `json:"place"`
	Revision int64  `json:"revision,omitempty"`
	Provider string `json:"provider,omitempty"`
	Key      string `json:"key,omitempty"`
	Reason   string `json:"reason"`
	// CannotTell is true if the KMS plugin that has the key did not answer.
	CannotTell bool `json:"cannotTell,omitempty"`
}

// Credential is the number of stored versions in which a rule found a possible
// credential.
type Credential struct {
	Resource string `json:"resource"`
	Place    Place  `json:"place"`
	Rule     string `json:"rule"`
	Count    int    `json:"count"`
}

// Detection is a stored version that contains a possible credential.
type Detection struct {
	EtcdKey   string   `json:"etcdKey"`
	Resource  string   `json:"resource"`
	Namespace string   `json:"namespace,omitempty"`
	Name      string   `json:"name"`
	Place     Place    `json:"place"`
	Rules     []string `json:"rules"`
	Revision  int64    `json:"revision,omitempty"`
	Index     uint64   `json:"index,omitempty"` // of the entry in the WAL
	File      string   `json:"file,omitempty"`  // relative to the data directory, in Other
}

// Coverage says how much of a place was read.
type Coverage struct {
	Place   Place  `json:"place"`
	Read    bool   `json:"read"` // true if it was read completely
	Bytes   int64  `json:"bytes,omitempty"`
	Objects int    `json:"objects"`          // number of stored versions checked
	Reason  string `json:"reason,omitempty"` // why it is incomplete, or what limits the result
}

// NotScanned is a file in a data directory that is neither a database nor a log.
type NotScanned struct {
	File   string `json:"file"` // relative to the data directory
	Reason string `json:"reason"`
	// Searched is true if the bytes of the file were searched for records.
	Searched bool `json:"searched"`
}

// KeyUse counts the stored versions that need a key, by place. A key can be
// removed from the configuration once no version needs it.
type KeyUse struct {
	Provider   string        `json:"provider"`
	Key        string        `json:"key,omitempty"`
	Configured bool          `json:"configured"` // true if the configuration has it
	Counts     map[Place]int `json:"counts"`
}

// Weakness is a fault of the encryption configuration that no stored object shows.
type Weakness struct {
	Condition State  `json:"condition"` // ExampleKey or WeakProvider
	Text      string `json:"text"`
}

// Report is the result of a scan.
type Report struct {
	Source   string    `json:"source"`
	Revision int64     `json:"revision"`
	Prefixes []string  `json:"prefixes"`
	Summary  []Count   `json:"summary"`
	Findings []Finding `json:"findings"`
	// NotNamed is the number of versions that Findings omits.
	NotNamed int        `json:"findingsNotNamed,omitempty"`
	Places   []Coverage `json:"places"`
	// NotLookedAt are places that were not requested or that the source does not
	// have.
	NotLookedAt []Place `json:"notLookedAt,omitempty"`
	// OtherPrefixes are prefixes of control planes that were not requested.
	OtherPrefixes []string `json:"otherPrefixes,omitempty"`
	// NotScanned are files of a data directory that are neither a database nor a
	// log.
	NotScanned []NotScanned `json:"notScanned,omitempty"`
	Keys       []KeyUse     `json:"keys"`
	// Opened, NotOpened and CannotTell are the results of the decrypt check: the
	// number of values that were decrypted, that failed, and whose KMS plugin did
	// not answer.
	Opened     int        `json:"opened,omitempty"`    // with --decrypt-check: values that were decrypted
	NotOpened  int        `json:"notOpened,omitempty"` // values that could not be decrypted; in a live cluster, also without --decrypt-check if they are current
	CannotTell int        `json:"cannotTell,omitempty"`
	Unopened   []Unopened `json:"unopened,omitempty"` // those that failed or got no answer, at most MostNamed for each place
	// Credentials and Detected are the results of Detect. Detected has at most
	// MostNamed entries for each place.
	Credentials []Credential `json:"credentials,omitempty"`
	Detected    []Detection  `json:"detected,omitempty"`
	Damage      []string     `json:"damage,omitempty"`
	// DamageCount is the number of damaged pages and records. Damage lists the
	// first ones.
	DamageCount int `json:"damageCount,omitempty"`
	// ChangedWhileReading is true if a running member changed the file faster
	// than it could be read.
	ChangedWhileReading bool `json:"changedWhileReading,omitempty"`
	// Weaknesses fail the scan only if FailOn lists them. New writes in clear text count as the state that they will have.
	Weaknesses []Weakness `json:"weaknesses,omitempty"`
	// Warnings name what does not fail the scan yet: missing or wrong keys of old revisions, files and backups.
	Warnings []string `json:"warnings,omitempty"`
	// Notes name the entries of the configuration that are exempt, misspelled or unknown, and its weaknesses.
	Notes []string `json:"notes,omitempty"`
	// Next are the recommended steps, in order.
	Next []Step `json:"next,omitempty"`
	// Done is set if the scan has shown that no step is left. It names what only has to age out.
	Done string `json:"done,omitempty"`

	wrongKeys []Count // the versions that the configured keys with their key's name do not decrypt
}

// Step is a recommended action.
type Step struct {
	Why     string `json:"why"`
	Command string `json:"command,omitempty"`
	// Paste has the lines to paste into the editor that Command opens.
	Paste string `json:"paste,omitempty"`
	// Verbatim means that Command works on the keys of a node. It gets neither the flags of the scan, nor its connection.
	Verbatim bool `json:"-"`
	// Goal is set on the first of several steps whose progress a scan cannot see. It says what they achieve together.
	Goal string `json:"-"`
	// AllClusters means that the command must not be limited to the cluster of the scan. No step of this version sets it.
	AllClusters bool `json:"-"`
}

// mostNamed is the default of Options.MostNamed. A cluster without encryption can
// have millions of findings.
const mostNamed = 25_000

// maxDamage is the maximum number of damaged pages and records that a report
// lists.
const maxDamage = 100

// addDamage records a damaged page or record.
func (r *Report) addDamage(what string) {
	r.DamageCount++
	if len(r.Damage) < maxDamage {
		r.Damage = append(r.Damage, what)
	}
}
