package store

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Traits is what a kind of store can do.
type Traits struct {
	Remote    bool // its objects are not files, and each request costs time and money
	Checksums bool // it protects its objects against damage
	Locks     bool // SetLock can protect an object
	Clock     bool // Now writes nothing, and returns the time of another machine
	Uploads   bool // Uploads lists the unfinished uploads; otherwise the store removes them by itself
}

// service is a kind of remote store.
type service struct {
	scheme    string // with ://
	root      string // what the service calls the first part of a URL
	traits    Traits
	checkName func(root string) (doubt string, err error)
	open      func(context.Context, Location, Options) (Store, error)
}

func services() []service {
	return []service{
		{s3Scheme, "bucket", Traits{Remote: true, Checksums: true, Locks: true, Clock: true, Uploads: true}, checkBucketName, openS3},
		{azureScheme, "container", Traits{Remote: true, Checksums: true, Clock: true}, checkContainerName, openAzure},
	}
}

// serviceAt returns the service whose URLs begin like location.
func serviceAt(location string) (service, bool) {
	for _, s := range services() {
		if strings.HasPrefix(location, s.scheme) {
			return s, true
		}
	}
	return service{}, false
}

func (s service) form() string { return s.scheme + strings.ToUpper(s.root) + "/PREFIX/" }

// TraitsAt returns what the store at a location can do.
func TraitsAt(location string) Traits {
	if s, ok := serviceAt(location); ok {
		return s.traits
	}
	return Traits{Uploads: true}
}

// TraitsOf returns what a store can do.
func TraitsOf(s Store) Traits { return TraitsAt(s.URL()) }

// IsRemote reports whether location is the URL of a store, and not a path.
func IsRemote(location string) bool { return TraitsAt(location).Remote }

// BeginsLikeURL reports whether location is the URL of a store, or a mistyped one such as s3:bucket.
func BeginsLikeURL(location string) bool {
	scheme, _, hasColon := strings.Cut(location, ":")
	return hasColon && IsRemote(scheme+"://")
}

// ContainsURL reports whether a text, such as a command line, contains the URL of a store.
func ContainsURL(text string) bool {
	return slices.ContainsFunc(services(), func(s service) bool { return strings.Contains(text, s.scheme) })
}

// CutScheme splits a location after its scheme, such as s3://. A path has no scheme.
func CutScheme(location string) (scheme, rest string) {
	s, _ := serviceAt(location)
	return s.scheme, location[len(s.scheme):]
}

// Location is where a store is.
type Location struct {
	Scheme string // such as s3://, or "" for a folder
	Root   string // the bucket, or the path of the folder
	Prefix string // of all keys in a bucket; it ends with a slash unless it is empty
}

// Parse reads the URL of a store, or the path of a folder.
func Parse(location string) (Location, error) {
	s, ok := serviceAt(location)
	if !ok {
		return Location{Root: location}, CheckPath(location)
	}
	root, prefix, _ := strings.Cut(location[len(s.scheme):], "/")
	switch {
	case strings.ContainsAny(root, "@?#:"), strings.ContainsAny(prefix, "?#"): // not quoted, because it may contain a secret
		return Location{}, fmt.Errorf("%w: an %s URL contains only a %s and a prefix: want %s, without credentials", ErrConfig, s.scheme, s.root, s.form())
	case root == "":
		return Location{}, fmt.Errorf("%w: %q has no %s, want %s", ErrConfig, location, s.root, s.form())
	}
	prefix = strings.Trim(prefix, "/")
	if prefix == "" {
		return Location{s.scheme, root, ""}, nil
	}
	for part := range strings.SplitSeq(prefix, "/") {
		if part == "." || part == ".." || part == "" {
			return Location{}, fmt.Errorf("%w: prefix %q contains an empty segment, or the segment . or .. in it", ErrConfig, prefix)
		}
	}
	return Location{s.scheme, root, prefix + "/"}, nil
}

// URL returns the location as the user would write it, with a slash at its end.
func (l Location) URL() string { return WithSlash(l.Scheme+l.Root) + l.Prefix }

// CheckName returns an error for a bucket name that no request can use, and a warning for one that most services reject.
func (l Location) CheckName() (warning string, err error) {
	if s, ok := serviceAt(l.Scheme); ok {
		return s.checkName(l.Root)
	}
	return "", nil
}

// Open opens the store at a location. A folder need not exist yet.
func Open(ctx context.Context, location string, opts Options) (Store, error) {
	l, err := Parse(location)
	if err != nil {
		return nil, err
	}
	if s, ok := serviceAt(location); ok {
		return s.open(ctx, l, opts)
	}
	return NewFolder(location), nil
}

// Server returns the address of the service that has a store, or "" for a folder. The same URL can exist at several.
func Server(s Store) string {
	if remote, ok := unwrapped(s).(interface{ server() string }); ok {
		return remote.server()
	}
	return ""
}

// CheckPath returns an error if location is not the path of a file or folder,
// but empty or a URL, also a mistyped one. If s3:/bucket were taken for a
// folder, the backup would succeed on the wrong disk.
func CheckPath(location string) error {
	scheme, _, isURL := strings.Cut(location, ":/")
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789+-"
	switch {
	case location == "":
		return fmt.Errorf("%w: the location is empty; want a path or s3://BUCKET/PREFIX/", ErrConfig)
	case isURL && len(scheme) > 1 && strings.Trim(strings.ToLower(scheme), letters) == "": // C:/ is a path
		// Not quoted completely: the part before an @ may be a secret.
		return hint.With(fmt.Errorf("%w: a location that begins with %s:/ is neither a path nor an s3:// or azblob:// URL", ErrConfig, scheme),
			"use s3://BUCKET/PREFIX/, with --s3-endpoint for Google Cloud Storage and others; use azblob://CONTAINER/PREFIX/ for Azure; "+
				"mount other storage as a directory; "+
				"or put ./ before a path with that name")
	case strings.HasPrefix(location, "~/"), strings.HasPrefix(location, "$"):
		return hint.With(fmt.Errorf("%w: the location begins with %c, which only a shell expands", ErrConfig, location[0]),
			"write the full path, or put ./ before a path with that name")
	case isOtherHost(location):
		return hint.With(fmt.Errorf("%w: the location seems to be on another host, but only paths, s3:// and azblob:// URLs are supported", ErrConfig),
			"mount the storage, use s3://BUCKET/PREFIX/ or azblob://CONTAINER/PREFIX/, or put ./ before a path with that name")
	}
	return nil
}

// isOtherHost reports whether a location is written as for scp (user@host:/path) or restic (sftp:host:path).
func isOtherHost(location string) bool {
	first, _, _ := strings.Cut(location, "/")
	backend, _, hasColon := strings.Cut(first, ":")
	switch backend {
	case "azblob", "azure", "b2", "gs", "rclone", "rest", "sftp", "swift":
		return hasColon
	}
	return len(first) > len("C:") && strings.HasSuffix(first, ":")
}

// WithSlash returns a location that ends with a slash, so that a name can be appended.
func WithSlash(location string) string { return strings.TrimSuffix(location, "/") + "/" }
