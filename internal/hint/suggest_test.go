package hint

import "testing"

func TestOnlySimilarNamesAreSuggested(t *testing.T) {
	t.Parallel()
	names := []string{"get", "del", "db", "jobs", "watch", "health", "endpoint", "keepLast"}
	for wrong, want := range map[string]string{
		"gte": "get", "wathc": "watch", "helath": "health", "endpont": "endpoint", "keeplast": "keepLast", "HEALTH": "health", "dl": "del", "job": "jobs",
		"foos": "", "xyz": "", "": "", "endurance": "",
	} {
		if got := Nearest(wrong, names); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", wrong, got, want)
		}
	}
}
