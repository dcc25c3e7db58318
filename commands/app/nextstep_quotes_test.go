package app

import "testing"

func TestFlagsStayOutOfQuotedArguments(t *testing.T) {
	t.Parallel()
	got := withFlags(`  etcdkit get 'my etcdkit get x' && etcdkit get y`, `get`, []string{"--context=$a"})
	if want := `  etcdkit '--context=$a' get 'my etcdkit get x' && etcdkit '--context=$a' get y`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
