package skips

import "testing"

func TestPasses(t *testing.T) { t.Log("of no interest") }

func TestOfRoot(t *testing.T) {
	t.Run("one", func(t *testing.T) { t.Skip("needs root") })
	t.Run("two", func(t *testing.T) {
		t.Log("of no interest")
		t.Skip("needs root")
	})
}

func TestOfABrowser(t *testing.T) { t.Skip("needs chromium") }
