package kube

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// compactRevisionKey is the key in which API servers agree on compactions. It is the
// only one outside of their prefix.
const compactRevisionKey = "compact_rev_key"

// Locate parses a key below one of several etcd prefixes. Unlike [ParseKey], it also
// accepts the key that API servers store outside of their prefix, as a resource of the
// same name.
func Locate(prefixes []string, key []byte) (k Key, ok bool) {
	if len(prefixes) > 0 && string(key) == compactRevisionKey {
		return Key{Resource: compactRevisionKey, Name: compactRevisionKey}, true
	}
	for _, prefix := range prefixes {
		// One control plane may be below another one: the longest prefix counts.
		if found, fits := ParseKey(prefix, key); fits && (!ok || len(prefix) > len(k.Prefix)) {
			k, ok = found, true
		}
	}
	return k, ok
}

// Directory returns the part of a key up to its last slash. If ok is true, all keys in
// this directory belong to the same resource and namespace, or none to Kubernetes: they
// differ only in the name that [Locate] returns. [Finder.Knows] is the same for them, too.
func Directory(key []byte) (dir []byte, ok bool) {
	end := bytes.LastIndexByte(key, '/') + 1
	dir = key[:end]
	// The name of a resource may have a slash, as in "services/specs".
	return dir, end < len(key) && string(key) != compactRevisionKey && !bytes.HasSuffix(dir, []byte("/services/"))
}

// Bookkeeping reports whether gr stores internal data of the API server: assigned
// addresses and ports, and the list of API servers. It is not a resource of the
// API and contains no user data.
func Bookkeeping(gr GroupResource) bool { return Purpose(gr.String()) != "" }

// Purpose says what the API server stores under a name that is not a resource of its
// API. It returns "" for a resource.
func Purpose(name string) string {
	switch name {
	case "ranges":
		return "allocated service IPs and node ports"
	case "masterleases":
		return "addresses of the API servers"
	case "peerserverleases":
		return "addresses at which API servers reach each other"
	case compactRevisionKey:
		return "last compaction by an API server"
	}
	return ""
}

// ShownName returns the name for output. Its size replaces a name that is a token.
func (k Key) ShownName() string {
	if !k.NameIsSecret() {
		return k.Name
	}
	return fmt.Sprintf("<%d bytes>", len(k.Name))
}

// ShownKey returns an etcd key for output, below any prefix. Its size replaces the name of an
// object that is a token.
func ShownKey(key []byte) string {
	at := bytes.LastIndexByte(key, '/') + 1
	dir := string(key[:at])
	for _, tokens := range []string{"oauth/accesstokens/", "oauth/authorizetokens/", "/oauthaccesstokens/", "/oauthauthorizetokens/"} {
		if strings.HasSuffix(dir, tokens) && at < len(key) {
			return dir + Key{Resource: "oauthaccesstokens", Name: string(key[at:])}.ShownName()
		}
	}
	return string(key)
}

// NameIsSecret reports whether the name of an object is a token that somebody can log
// in with. OpenShift stored tokens under their own names until it began to hash them.
func (k Key) NameIsSecret() bool {
	const hashed = "sha256~"
	tokens := []string{"oauthaccesstokens", "oauthauthorizetokens"}
	// Below another prefix than OpenShift's, oauth/accesstokens/ looks like a resource and a namespace.
	return (slices.Contains(tokens, k.Resource) || (k.Resource == "oauth" && slices.Contains(tokens, k.Resource+k.Namespace))) && (len(k.Name) < len(hashed) || k.Name[:len(hashed)] != hashed)
}
