package jobfile

import (
	"fmt"
	"strings"
	"testing"
)

func parse(t *testing.T, content string) *File {
	t.Helper()
	f, err := Parse("jobs.yaml", []byte(content))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestTheFileIsReadAsPeopleSaveIt(t *testing.T) {
	t.Parallel()
	const plain = "jobs:\n  age:\n    schedule: 03:30\n    flags:\n      cluster-id: 0012e4\n      trust: [A b, C.d]\n"
	for _, content := range []string{
		plain, "\ufeff---\r\n" + strings.ReplaceAll(plain, "\n", " \r\n"),
		`{"jobs": {"age": {"schedule": "03:30", "flags": {"cluster-id": "0012e4", "trust": ["A b", "C.d"]}}}}`,
		strings.Replace(plain, "age:", "first: &shared", 1) + "  age: {<<: *shared}\n  health:\n",
	} {
		got, err := parse(t, content).Settings("age", nil, nil)
		if err != nil || fmt.Sprintf("%q", got) != `map["cluster-id":["0012e4"] "schedule":["03:30"] "trust":["A b" "C.d"]]` {
			t.Errorf("%q: got %q, %v", content, got, err)
		}
	}
}

func TestTypedFlagsOverrideTheFileAndTheFileTheDefaults(t *testing.T) {
	t.Parallel()
	f := parse(t, "jobs: {age: {flags: {b: file, c: file, d: file}}}")
	got, err := f.Settings("age", Values{"a": {"default"}, "b": {"default"}, "d": {"default"}}, Values{"c": {"typed"}, "d": nil})
	if err != nil || fmt.Sprint(got) != "map[a:[default] b:[file] c:[typed] d:[default]]" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAMistakeStopsOnlyItsJob(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string]string{
		"a: {shedule: hidden}":           `unknown key "shedule"`,
		"a: {Schedule: hidden}":          `unknown key "Schedule"`,
		"a: {ping-url:hidden}":           `unknown key "ping-url:..."`,
		"a: {ping-url: [hidden]}":        "ping-url: want a plain value",
		"a: {schedule: }":                "schedule: the value is empty",
		"a: {flags: [hidden]}":           "flags must consist",
		"a: {flags: {keep.last: 1}}":     `unknown key "keep.last"`,
		"a: {flags: {ping-url: hidden}}": "belongs beside",
		"a: hidden":                      "the job must consist",
		"Good: {kind: scan}":             "invalid job name",
		"good.kind: {kind: scan}":        "invalid job name",
	} {
		f := parse(t, "jobs:\n  good: {kind: age}\n  "+entry)
		name, _, _ := strings.Cut(entry, ":")
		_, err := f.Settings(name, nil, nil)
		if got := fmt.Sprint(err); !strings.Contains(got, "job "+name+": ") || !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%s: %v", entry, err)
		}
		if good, err := f.Settings("good", nil, nil); err != nil || good.First(KeyKind) != "age" {
			t.Errorf("%s: the other job has %v, %v", entry, good, err)
		}
	}
}

func TestAnEditKeepsCommentsAndOtherJobs(t *testing.T) {
	t.Parallel()
	const content = "# ours\njobs:\n  age:\n    schedule: 6h # enough\n\n  broken: [1]\n"
	edited, err := parse(t, content).With("age", Values{KeySchedule: {"daily"}})
	if err != nil || edited.content != strings.Replace(content, "6h", "daily", 1) {
		t.Errorf("got %+v, %v", edited, err)
	}
	if _, err := parse(t, "jobs:\n  age: &a\n    schedule: 6h\n  scan: *a\n").With("age", Values{KeySchedule: {"daily"}}); err == nil {
		t.Error("the edit has changed two jobs")
	}
}

func FuzzAnyFileIsReadOrRefused(f *testing.F) {
	f.Add("jobs:\n  age: &a {flags: {max: 1h}}\n  b: *a\n")
	f.Fuzz(func(t *testing.T, content string) {
		file, err := Parse("jobs.yaml", []byte(content))
		if err == nil {
			file, err = file.With("age", Values{"max": {"2h"}})
		}
		if err == nil && file.stored()["age"].First("max") != "2h" {
			t.Error("the edit is lost")
		}
	})
}
