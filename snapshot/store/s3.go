package store

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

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
	*remote
	client    atomic.Pointer[regionalClient]
	creds     *credentials.Credentials
	bucket    string
	prefix    string
	sse       encrypt.ServerSide
	variant   awsVariant
	checker   atomic.Int32 // a checksum; auto mode moves it on when the store refuses
	locks     bucketLocks
	noBatches atomic.Bool // the store has refused to delete several objects at once
	// hasFixedToken means that a variable or a file has a session token, which nothing renews.
	hasFixedToken bool
}

// regionalClient signs requests for one region, or for the one that AWS names if that is "".
type regionalClient struct {
	*minio.Core
	region string
}

func openS3(ctx context.Context, l Location, opts Options) (Store, error) {
	s, err := newS3(ctx, l.Root, l.Prefix, opts)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func newS3(ctx context.Context, bucket, prefix string, opts Options) (*S3, error) {
	if err := opts.checkS3(); err != nil {
		return nil, err
	}
	account, err := loadAWSOrFallback(ctx, opts)
	if err != nil {
		return nil, err
	}
	isRegionChosen := account.opts.Region != ""
	opts = account.complete(ctx, account.opts)
	if opts.Endpoint == "" && opts.DefaultsToAWS != nil {
		opts.DefaultsToAWS()
	}
	s := &S3{bucket: bucket, prefix: prefix, creds: credentials.New(account)}
	s.remote, err = newRemote(Location{s3Scheme, bucket, prefix}, opts)
	if err != nil {
		return nil, err
	}
	s.reason, s.endpointFlag = s.explainResponse, "--s3-endpoint"
	s.variant = account.variant(opts)
	s.origin, s.hasFixedToken = account.origin(), account.hasFixedToken()
	if !isRegionChosen {
		s.adapt = s.followRegion
	}
	first, _ := firstChecksum(opts.Checksum) // it was checked
	s.checker.Store(int32(first))
	s.sse, err = opts.sse()
	if err != nil {
		return nil, err
	}
	if err := s.connect(opts.region()); err != nil {
		return nil, err
	}
	s.endpoint = s.core().EndpointURL()
	return s, s.awaitCredentials(ctx, account.check)
}

// connect replaces the client by one for a region. It sends no request.
func (s *S3) connect(region string) error {
	host, secure, err := s.opts.endpoint()
	if err != nil {
		return err
	}
	lookup, _ := s.opts.lookup() // it was checked
	if s.opts.Endpoint == "" {
		host, err = s.variant.host(region)
		if err != nil {
			return err
		}
		if lookup == minio.BucketLookupAuto && !strings.Contains(s.bucket, ".") { // the client knows only two of AWS's domains
			lookup = minio.BucketLookupDNS
		}
	}
	core, err := minio.NewCore(host, &minio.Options{
		Creds: s.creds, Secure: secure, Transport: s.transport, Region: region,
		BucketLookup: lookup,
		MaxRetries:   1, // retry repeats requests, with a time limit
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	core.SetAppInfo("etcdkit", "1")
	if err := keepHost(core, s.bucket, region); err != nil {
		return err
	}
	s.client.Store(&regionalClient{core, region})
	return nil
}

func (s *S3) core() *minio.Core { return s.client.Load().Core }

// followRegion reports whether a refusal names another region, which the next request uses.
func (s *S3) followRegion(err error) bool {
	resp, _ := errors.AsType[minio.ErrorResponse](err)
	isRefused := resp.StatusCode == http.StatusMovedPermanently || resp.StatusCode == http.StatusBadRequest
	return isRefused && resp.Region != "" && (resp.Region == s.client.Load().region || s.connect(resp.Region) == nil)
}

// checkS3 is Check for the options of S3.
func (o Options) checkS3() error {
	if len(o.SSE) > len("c:") && strings.HasPrefix(o.SSE, "c:") {
		o.SSE = ""
	}
	_, _, endpoint := o.endpoint()
	_, addressing := o.lookup()
	_, checksum := firstChecksum(o.Checksum)
	_, sse := o.sse()
	return errors.Join(endpoint, addressing, checksum, sse)
}

// endpoint returns the host to talk to and whether over TLS.
func (o Options) endpoint() (host string, secure bool, err error) {
	if o.Endpoint == "" {
		return awsGlobalHost, true, nil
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

// sameAccount reports whether the server of s can copy from o by itself.
func (s *S3) sameAccount(o *S3) bool {
	a, errA := s.creds.GetWithContext(nil)
	b, errB := o.creds.GetWithContext(nil)
	return errA == nil && errB == nil && a.AccessKeyID == b.AccessKeyID && s.opts.Endpoint == o.opts.Endpoint
}
