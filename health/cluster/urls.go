package cluster

import (
	"slices"
	"strings"
)

// Advertises reports whether an endpoint is a client URL of the member, or another name for the address of one.
func (m Member) Advertises(endpoint string) bool {
	return HasURL(m.ClientURLs, endpoint) || (m.Alias != "" && HasURL([]string{m.Alias}, endpoint))
}

// HasURL reports whether the endpoint is one of the URLs, with or without a scheme.
func HasURL(urls []string, endpoint string) bool {
	return slices.ContainsFunc(urls, func(u string) bool { return WithoutScheme(u) == WithoutScheme(endpoint) })
}

// WithoutScheme returns the endpoint without its scheme and trailing slash.
func WithoutScheme(endpoint string) string {
	if _, rest, ok := strings.Cut(endpoint, "://"); ok {
		endpoint = rest
	}
	return strings.TrimSuffix(endpoint, "/")
}

// CleanURLs returns the URLs without spaces and trailing slashes, which etcd refuses in peer
// URLs.
func CleanURLs(urls []string) []string {
	out := make([]string, len(urls))
	for i, u := range urls {
		out[i] = strings.TrimSuffix(strings.TrimSpace(u), "/")
	}
	return out
}

// SharesURL reports whether two lists of URLs have one in common.
func SharesURL(a, b []string) bool {
	return slices.ContainsFunc(a, func(u string) bool { return HasURL(b, u) })
}
