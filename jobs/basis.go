package jobs

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// basis is everything that a test run of a job relies on. As long as it stays the same, the last test still holds.
//
// A fact that may be secret is kept only as a salted digest, which shows that it has changed, but not its value.
type basis struct {
	Salt  string            `json:"salt"`
	Facts map[string]string `json:"facts"` // by the name under which a change is shown
}

// The facts that other code asks for.
const (
	factPlace      = "location of the repository"
	factDefinition = "definition in the scheduler"
)

const (
	digestPrefix  = "hmac-sha256:"
	contentPrefix = "content of the file for "
)

func (s state) basisFile() string { return string(s) + ".tested" }

// readBasis returns the basis of the last test. Without a readable record, it has no facts.
func (s state) readBasis() (b basis) {
	raw, err := regular.ReadFile(s.basisFile(), text.MaxFileSize)
	if err != nil || json.Unmarshal(raw, &b) != nil || b.Salt == "" {
		return basis{Salt: rand.Text()}
	}
	return b
}

func (s state) writeBasis(b basis) error {
	raw, err := json.Marshal(b)
	if err := cmp.Or(err, s.makeDirectory()); err != nil {
		return err
	}
	return wholefile.Write(s.basisFile(), raw, 0o600)
}

// basisOf returns what a test of these settings would rely on now, apart from the scheduler's definition.
func (d Directory) basisOf(s jobSettings, program, salt string) basis {
	b := basis{Salt: salt, Facts: map[string]string{"binary": program}}
	for name, values := range s.values {
		if name != jobfile.KeySchedule { // the scheduler itself shows that
			d.addSetting(b, name, name, values)
		}
	}
	for name, value := range s.variables {
		if name != scheduler.MaxAgeVariable && name != scheduler.FlagsVariable { // they are among the values of the jobs that use them
			b.addSecret(name+" in "+scheduler.VariablesFile, value)
			b.addFile(name, value)
		}
	}
	if name := cmp.Or(s.values.First("context"), s.variables[scheduler.ContextVariable]); name != "" && s.config != nil {
		for flag, values := range s.config.Contexts[name] {
			d.addSetting(b, flag+" of the context", flag, values)
		}
	}
	if !s.kind.Traits().UsesRepository {
		return b
	}
	b.Facts[factPlace] = s.place()
	for flag, values := range s.configured().Settings {
		d.addSetting(b, flag+" of the repository", flag, values)
	}
	if store.IsRemote(s.configured().URL) {
		for _, file := range []string{"credentials", "config"} {
			b.addFile("~/.aws/"+file, filepath.Join(d.Machine.Home, ".aws", file))
		}
	} else if _, err := os.Stat(s.localRepository()); err != nil {
		b.Facts["directory of the repository"] = "missing"
	}
	return b
}

// addSetting also adds the content of the files that the setting names for reading.
func (d Directory) addSetting(b basis, fact, flag string, values []string) {
	b.Facts[fact] = strings.Join(values, ",")
	if d.Parser.IsSecret(flag) {
		b.addSecret(fact, b.Facts[fact])
	}
	if flag == jobfile.KeyMetricsFile || flag == "include" {
		return
	}
	for _, value := range values {
		b.addFile(fact, strings.TrimPrefix(value, "file:"))
	}
}

func (b basis) addSecret(fact, value string) {
	digest := hmac.New(sha256.New, []byte(b.Salt))
	digest.Write([]byte(value))
	b.Facts[fact] = fmt.Sprintf("%s%x", digestPrefix, digest.Sum(nil))
}

// addFile adds nothing unless path is that of a small file.
func (b basis) addFile(of, path string) {
	if !filepath.IsAbs(path) || of == scheduler.ConfigVariable { // only a part of that file concerns the job
		return
	}
	if content, err := regular.ReadFile(path, text.MaxFileSize); err == nil {
		fact := contentPrefix + of
		b.addSecret(fact, b.Facts[fact]+string(content)) // a setting can name several files
	}
}

// forget removes what addSetting has added.
func (b basis) forget(fact string) {
	delete(b.Facts, fact)
	delete(b.Facts, contentPrefix+fact)
}

// changesSince names each fact that differs from an earlier basis.
func (b basis) changesSince(old basis) (changes []string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(old.Facts)), maps.Keys(b.Facts))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		was, is := old.Facts[name], b.Facts[name]
		setting, isFile := strings.CutPrefix(name, contentPrefix)
		switch {
		case was == is:
		case isFile && old.Facts[setting] != b.Facts[setting]: // the change of the setting is listed, and explains this one
		case isFile:
			changes = append(changes, describeFileChange(setting, was, is))
		case name == factPlace:
			changes = append(changes, output.Change(name, shownPlace(was), shownPlace(is)))
		default:
			changes = append(changes, describeChange(name, was, is, strings.HasPrefix(is, digestPrefix) || strings.HasPrefix(was, digestPrefix)))
		}
	}
	return changes
}

// shownPlace restores the second slash of a URL, which the recorded form of a place lacks.
func shownPlace(place string) string {
	return regexp.MustCompile(`^(\w{2,}):/+`).ReplaceAllString(place, "$1://")
}

func describeFileChange(setting, was, is string) string {
	file := "the file named by " + setting
	if strings.HasPrefix(setting, "~/") {
		file = setting
	}
	switch {
	case is == "":
		return file + " is missing or unreadable"
	case was == "":
		return file + " is new"
	}
	return file + " has changed"
}

func describeChange(name, was, is string, isSecret bool) string {
	switch {
	case !isSecret:
		return codec.Abbreviate(output.Change(name, was, is))
	case is == "":
		return name + " is gone"
	case was == "":
		return name + " is new"
	}
	return name + " has changed"
}
