package objects

import "testing"

// A part has the selected fields alone, as Decode returns them.
func TestAPartOfAnObjectIsDecoded(t *testing.T) {
	t.Parallel()
	const key = "/registry/deployments/team-a/web"
	value := stored(t)[key]
	d := NewDecoder()
	whole, err := d.Decode(key, value)
	if err != nil {
		t.Fatal(err)
	}
	part, err := d.decodePart(key, value, PartOf("spec.template.spec.containers.image", "spec.replicas", "status", "status.replicas"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range [][]string{{"spec", "replicas"}, {"status"}} {
		if got, want := textOf(t, part.Fields.Get(path...)), textOf(t, whole.Fields.Get(path...)); got != want || want == "null" {
			t.Errorf("%q is %s, want %s", path, got, want)
		}
	}
	if got := textOf(t, part.Fields.Get("spec", "template")); got != `{"spec":{"containers":[{"image":"nginx"}]}}` {
		t.Errorf("the template is %s, want only the image", got)
	}
	if part.Fields.Get("metadata") != nil {
		t.Error("the metadata was decoded, too")
	}
	if again, err := d.Decode(key, value); err != nil || textOf(t, again.Fields) != textOf(t, whole.Fields) {
		t.Errorf("the next object is not decoded completely: %v", err)
	}
}

func textOf(t *testing.T, value any) string {
	t.Helper()
	text, err := appendJSON(nil, value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
