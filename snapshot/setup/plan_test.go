package setup

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestWhichAccessSettingsAreShared(t *testing.T) {
	t.Parallel()
	atAWS := Settings{"s3-region": {"eu"}, "s3-sse": {"s3"}, "s3-proxy": {"none"}, "node-files": {"true"}}
	elsewhere := Settings{"s3-endpoint": {"https://a"}, "s3-region": {"eu"}, "s3-sse": {"s3"}}
	for _, tc := range []struct {
		url          string
		given, first Settings
		want         string
	}{
		{"s3://first/lab/", nil, atAWS, "s3-proxy s3-region s3-sse"},
		{"s3://other/", nil, atAWS, "s3-proxy"},
		{"s3://other/", nil, elsewhere, "s3-endpoint s3-region"},
		{"s3://first/lab/", Settings{"s3-endpoint": {"https://b"}}, elsewhere, "s3-endpoint"},
		{"azblob://first/", nil, elsewhere, ""},
		{"/backups/", nil, elsewhere, ""},
	} {
		p, err := New(Request{URL: tc.url, Given: tc.given})
		if err != nil {
			t.Fatal(err)
		}
		p.ShareStore("s3://first/prod/", tc.first)
		if got := strings.Join(slices.Sorted(maps.Keys(p.Settings)), " "); got != tc.want {
			t.Errorf("%s beside %v: got %q, want %q", tc.url, tc.first, got, tc.want)
		}
	}
}
