package store

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Defaults of Options.
const (
	DefaultStallTimeout = 60 * time.Second
	DefaultRetryFor     = 2 * time.Minute
)

// foreignPatience bounds the retries while something other than the store responds.
const foreignPatience = 5 * time.Second

// Options says how to reach a bucket. The zero value is AWS with the
// credentials of the environment. No field is secret: keys come from the AWS
// environment variables, files, or the machine's role.
type Options struct {
	Endpoint           string // URL; "" means AWS
	Region             string // "" means asked from AWS, us-east-1 elsewhere
	Addressing         string // auto, path or dns
	CAFile             string // PEM bundle, trusted beside the system's
	InsecureSkipVerify bool
	Checksum           string // auto, crc32c, sha256, md5 or none
	SSE                string // s3, kms:KEYID or c:FILE
	Profile            string // of the AWS configuration files; "" means the whole chain
	Proxy              string // URL, or none; "" means what the environment says
	MetadataEndpoint   string // of the machine's role credentials; "" means the well-known address
	MetadataDisabled   bool   // never ask for the role of the machine

	StallTimeout time.Duration // longest wait without a byte moving
	RetryFor     time.Duration // longest time of retrying one request after its first failure
	// Retrying, if set, is called with the reason before the first retry of a
	// request.
	Retrying func(err error)
	// FlagPrefix is put before the flag names in hints, such as "to-".
	FlagPrefix string
}

// S3Options is Options.
type S3Options = Options

// Check returns an error for an option that is invalid by itself. It reads no file and sends no request.
func (o Options) Check() error {
	if len(o.SSE) > len("c:") && strings.HasPrefix(o.SSE, "c:") {
		o.SSE = ""
	}
	_, _, endpoint := o.endpoint()
	_, addressing := o.lookup()
	_, checksum := firstChecksum(o.Checksum)
	_, sse := o.sse()
	return errors.Join(endpoint, addressing, checksum, sse)
}

func checkBucketName(name string) (warning string, err error) {
	if s3utils.CheckValidBucketName(name) != nil {
		return "", fmt.Errorf("invalid bucket name %q: want 3 to 63 lowercase letters, digits, dots and dashes", name)
	}
	if name != strings.ToLower(name) || strings.Contains(name, "_") { // old buckets have such names
		warning = "most S3 services reject the bucket name " + name + ", because it has capital letters or underscores"
	}
	return warning, nil
}

const s3Scheme = "s3://"

// S3 is a Store in a bucket.
type S3 struct {
	core        *minio.Core
	creds       *credentials.Credentials
	bucket      string
	prefix      string
	opts        Options
	sse         encrypt.ServerSide
	checker     atomic.Int32 // a checksum; auto mode moves it on when the store refuses
	clock       *clock
	isMinIO     *atomic.Bool
	failedJumps atomic.Int32 // requests in a row for a part of an object
	locks       bucketLocks
	noBatches   atomic.Bool // the store has refused to delete several objects at once
	hasMarked   *atomic.Bool
}

func openS3(ctx context.Context, l Location, opts Options) (Store, error) {
	s, err := newS3(ctx, l.Root, l.Prefix, opts)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func newS3(ctx context.Context, bucket, prefix string, opts Options) (*S3, error) {
	if opts.StallTimeout <= 0 {
		opts.StallTimeout = DefaultStallTimeout
	}
	if opts.RetryFor <= 0 {
		opts.RetryFor = DefaultRetryFor
	}
	s := &S3{bucket: bucket, prefix: prefix, opts: opts}
	host, secure, err := opts.endpoint()
	if err != nil {
		return nil, err
	}
	lookup, err := opts.lookup()
	if err != nil {
		return nil, err
	}
	first, err := firstChecksum(opts.Checksum)
	if err != nil {
		return nil, err
	}
	s.checker.Store(int32(first))
	if s.sse, err = opts.sse(); err != nil {
		return nil, err
	}
	transport, err := newTransport(opts)
	if err != nil {
		return nil, err
	}
	s.clock, s.isMinIO, s.hasMarked = &transport.clock, &transport.isMinIO, &transport.hasMarked
	if s.creds, err = findCredentials(ctx, opts, transport); err != nil {
		return nil, err
	}
	s.core, err = minio.NewCore(host, &minio.Options{
		Creds: s.creds, Secure: secure, Transport: transport, Region: opts.region(),
		BucketLookup: lookup,
		MaxRetries:   1, // S3.retry repeats requests, with a time limit
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	s.core.SetAppInfo("etcdkit", "1")
	return s, nil
}

// endpoint returns the host to talk to and whether over TLS.
func (o Options) endpoint() (host string, secure bool, err error) {
	if o.Endpoint == "" {
		return "s3.amazonaws.com", true, nil
	}
	raw := o.Endpoint
	if !strings.Contains(raw, "://") {
		raw = "https://" + raw
	}
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return "", false, hint.With(fmt.Errorf("%w: the S3 endpoint is not a valid http:// or https:// URL", ErrConfig),
			"use https://HOST[:PORT]; the bucket belongs in s3://BUCKET/PREFIX/")
	}
	return u.Host, u.Scheme == "https", nil
}

// region avoids a location request, which needs its own permission, if the
// region is known or irrelevant.
func (o Options) region() string {
	if o.Region == "" && o.Endpoint != "" && !strings.Contains(o.Endpoint, "amazonaws.com") {
		return "us-east-1"
	}
	return o.Region
}

func (o Options) lookup() (minio.BucketLookupType, error) {
	switch o.Addressing {
	case "", "auto":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "dns":
		return minio.BucketLookupDNS, nil
	}
	return 0, fmt.Errorf("%w: addressing %q: want auto, path or dns", ErrConfig, o.Addressing)
}

// sse returns the server-side encryption asked for, nil for none.
func (o Options) sse() (encrypt.ServerSide, error) {
	kind, arg, _ := strings.Cut(o.SSE, ":")
	switch {
	case o.SSE == "":
		return nil, nil
	case o.SSE == "s3":
		return encrypt.NewSSE(), nil
	case kind == "kms" && arg != "":
		return encrypt.NewSSEKMS(arg, nil)
	case kind == "c" && arg != "":
		if _, secure, err := o.endpoint(); err != nil || !secure {
			return nil, errors.Join(err, errKeyInClear)
		}
		key, err := readKey(arg)
		if err != nil {
			return nil, err
		}
		return encrypt.NewSSEC(key)
	}
	return nil, fmt.Errorf("%w: unknown server-side encryption: want s3, kms:KEYID or c:FILE", ErrConfig) // the value may be a key
}

// errKeyInClear refuses to send the customer's key over an unencrypted
// connection.
var errKeyInClear = hint.With(fmt.Errorf("%w: server-side encryption with your own key sends the key with every request, but the endpoint uses plain HTTP", ErrConfig),
	"use an https:// endpoint, or encrypt before the upload with --encrypt-to")

// maxKeyFile and maxCAFile limit the sizes of key files and CA files.
const (
	maxKeyFile = 4 << 10
	maxCAFile  = 16 << 20
)

// readKey reads a 32-byte key, raw or in base64.
func readKey(name string) ([]byte, error) {
	raw, err := regular.ReadFile(name, maxKeyFile)
	if err != nil {
		return nil, fmt.Errorf("%w: read encryption key: %w", ErrConfig, err)
	}
	if len(raw) == 32 {
		return raw, nil
	}
	key, err := base64.StdEncoding.DecodeString(string(text.Trimmed(raw)))
	if err != nil || len(key) != 32 {
		return nil, hint.With(fmt.Errorf("%w: %s does not contain a 32-byte key", ErrConfig, name),
			"create a key with: openssl rand -out %s 32", name)
	}
	return key, nil
}

// URL returns the s3:// URL of the store, ending in a slash.
func (s *S3) URL() string { return s3Scheme + s.bucket + "/" + s.prefix }

func (s *S3) server() string { return s.core.EndpointURL().Host }

// sameAccount reports whether the server of s can copy from o by itself.
func (s *S3) sameAccount(o *S3) bool {
	a, errA := s.creds.GetWithContext(nil)
	b, errB := o.creds.GetWithContext(nil)
	return errA == nil && errB == nil && a.AccessKeyID == b.AccessKeyID && s.opts.Endpoint == o.opts.Endpoint
}

// retry runs one request, and repeats it after transient failures for at most
// RetryFor after the first one. All S3 retries happen here. A download whose
// connection breaks resumes, see download.
func (s *S3) retry(ctx context.Context, req request, fn func(context.Context) error) error {
	const firstWait, maxWait = 200 * time.Millisecond, 10 * time.Second
	var giveUp time.Time
	for wait := firstWait; ; wait = min(2*wait, maxWait) {
		err := fn(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%s %s: %w", req.verb, s.URL()+req.key, context.Cause(ctx))
		}
		now := time.Now()
		if giveUp.IsZero() {
			giveUp = now.Add(s.opts.RetryFor)
			if errors.Is(err, ErrForeign) { // a proxy's page seldom disappears by itself
				giveUp = now.Add(min(s.opts.RetryFor, foreignPatience))
			}
			if s.opts.Retrying != nil && isTransient(err) {
				s.opts.Retrying(s.explain(req, err))
			}
		}
		if !isTransient(err) || now.Add(wait).After(giveUp) {
			return s.explain(req, err)
		}
		_ = sleep.For(ctx, wait) // the next request sees the end of ctx
	}
}

// request names what a call asks for, for messages.
type request struct {
	verb  string // as in "put object"
	right string // the permission it takes
	key   string
}
