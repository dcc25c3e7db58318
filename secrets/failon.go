package secrets

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// FailOn lists the conditions that make a scan fail.
type FailOn []Condition

// Condition is a state in one place, or in every place if Place is "".
type Condition struct {
	State State
	Place Place
}

// DefaultFailOn returns the default conditions: everything that is not known to
// be encrypted, in every place.
func DefaultFailOn() FailOn {
	return FailOn{{State: Plain}, {State: PlainAsConfigured}, {State: Unknown}}
}

// String returns the condition as it is typed: "plain" or "stale@live".
func (c Condition) String() string {
	if c.Place == "" {
		return string(c.State)
	}
	return string(c.State) + "@" + string(c.Place)
}

// Conditions returns every State that FailOn accepts, including those that are not states of a stored version.
func Conditions() []State { return append(States(), Credentials, ExampleKey, WeakProvider) }

// ParseFailOn parses conditions such as "plain" or "stale@live".
func ParseFailOn(conditions []string) (FailOn, error) {
	if len(conditions) == 0 {
		return nil, fmt.Errorf("no state given; known: %s", joinWithCommas(Conditions()))
	}
	var all FailOn
	for _, text := range conditions {
		state, place, at := strings.Cut(strings.TrimSpace(text), "@")
		c := Condition{State: State(state), Place: Place(place)}
		if !slices.Contains(Conditions(), c.State) {
			return nil, fmt.Errorf("unknown state %q; known: %s", state, joinWithCommas(Conditions()))
		}
		if at && (c.State == ExampleKey || c.State == WeakProvider) {
			return nil, fmt.Errorf("%s is about the configuration, and takes no place", state)
		}
		if at && !slices.Contains(Places(), c.Place) {
			return nil, fmt.Errorf("unknown place %q; known: %s", place, joinWithCommas(Places()))
		}
		all = append(all, c)
	}
	return all, nil
}

// ParsePlaces parses the names of places.
func ParsePlaces(names []string) ([]Place, error) {
	var all []Place
	for _, name := range names {
		p := Place(strings.TrimSpace(name))
		if !slices.Contains(Places(), p) {
			return nil, fmt.Errorf("unknown place %q; known: %s", name, joinWithCommas(Places()))
		}
		all = append(all, p)
	}
	return all, nil
}

func joinWithCommas[T ~string](list []T) string {
	texts := make([]string, len(list))
	for i, v := range list {
		texts[i] = string(v)
	}
	return strings.Join(texts, ", ")
}

// Hits returns the number of stored versions that meet a condition of f.
func (f FailOn) Hits(r *Report) int {
	hits := 0
	for _, c := range r.Summary {
		if f.matches(c.State, c.Place) {
			hits += c.Count
		}
	}
	for _, c := range r.Credentials {
		if f.matches(Credentials, c.Place) {
			hits += c.Count
		}
	}
	return hits
}

// HitsInWords describes the hits, or returns "". One object can have copies in several places, so those are counted apart.
func (f FailOn) HitsInWords(r *Report) string {
	var parts, places []string
	credentials := f.Hits(&Report{Credentials: r.Credentials})
	copies := 0
	for _, place := range Places() {
		switch n := f.hitsIn(r, place); {
		case n == 0:
		case place == Live:
			parts = append(parts, output.Count(n, "stored object"))
		default:
			copies, places = copies+n, append(places, string(place))
		}
	}
	if copies > 0 {
		parts = append(parts, output.Count(copies, "copy")+" ("+strings.Join(places, ", ")+")")
	}
	if credentials > 0 {
		parts = append(parts, output.Count(credentials, "possible credential"))
	}
	return strings.Join(parts, " and ")
}

func (f FailOn) hitsIn(r *Report, place Place) (hits int) {
	for _, c := range r.Summary {
		if c.Place == place && f.matches(c.State, place) {
			hits += c.Count
		}
	}
	return hits
}

// OnlyWaitsForWAL reports whether a concluded report has no step left, and fails only until etcd has replaced its WAL.
func (f FailOn) OnlyWaitsForWAL(r *Report) bool {
	hits := f.Hits(r)
	return r.Done != "" && hits > 0 && hits == f.hitsIn(r, WAL)
}

// Weaknesses returns those of a report that f lists.
func (f FailOn) Weaknesses(r *Report) []Weakness {
	return slices.DeleteFunc(slices.Clone(r.Weaknesses), func(w Weakness) bool { return !f.matches(w.Condition, Live) })
}

// Verdict returns ErrHit or errNotOpened if the scan found a problem, and
// ErrIncomplete if it found none but could not read everything.
func (r *Report) Verdict(f FailOn) error {
	var bad []error
	if hits := f.HitsInWords(r); hits != "" {
		bad = append(bad, fmt.Errorf("%w: found %s", ErrHit, hits))
	}
	for _, w := range f.Weaknesses(r) {
		bad = append(bad, fmt.Errorf("%w: %s: %s", ErrHit, w.Condition, w.Text))
	}
	if r.NotOpened > 0 {
		bad = append(bad, fmt.Errorf("%w: %d failed", errNotOpened, r.NotOpened))
	}
	if bad != nil {
		return errors.Join(bad...)
	}
	for _, p := range r.Places {
		if !p.Read {
			return fmt.Errorf("%w: %s: %s", ErrIncomplete, p.Place, p.Reason)
		}
	}
	if r.CannotTell > 0 {
		return fmt.Errorf("%w: %s not decrypted, because the KMS plugin did not answer, or refused", ErrIncomplete, output.Count(r.CannotTell, "value"))
	}
	if unchecked := r.uncheckedKeys(f); unchecked > 0 {
		return fmt.Errorf("%w: without the encryption configuration, %s may be stale", ErrIncomplete, output.Count(unchecked, "encrypted value"))
	}
	return nil
}

// uncheckedKeys returns how many encrypted versions f would reject if they are stale, which only a configuration shows.
func (r *Report) uncheckedKeys(f FailOn) (versions int) {
	if slices.ContainsFunc(r.Keys, func(k KeyUse) bool { return k.Configured }) {
		return 0
	}
	for _, c := range r.Summary {
		if c.State == Encrypted && f.matches(Stale, c.Place) {
			versions += c.Count
		}
	}
	return versions
}
