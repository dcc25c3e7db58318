package store

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// source is a place to look for credentials, and why it had none.
type source struct {
	credentials.Provider
	name string
	err  error
}

var (
	errNoVariables = errors.New("AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY is not set")
	errNoKeys      = errors.New("the profile has no access key (credential_process is supported, role_arn is not)")
	errNoRole      = errors.New("no credentials returned")
	errDisabled    = errors.New("not asked, because AWS_EC2_METADATA_DISABLED is set")
)

// RetrieveWithCredContext asks the provider and keeps its error, which the
// chain drops.
func (s *source) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := s.Provider.RetrieveWithCredContext(cc)
	s.err = err
	// A Secret that was made from a file or with echo ends with a line break.
	for _, value := range []*string{&v.AccessKeyID, &v.SecretAccessKey, &v.SessionToken} {
		*value = strings.TrimRight(*value, "\r\n")
	}
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		switch s.Provider.(type) {
		case *credentials.EnvAWS:
			s.err = errNoVariables
		case *credentials.FileAWSCredentials:
			s.err = errNoKeys
		default:
			s.err = errNoRole
		}
	}
	return v, err
}

// why returns the reason why the source has no credentials. A URL in the error
// may be signed or contain a token, so only its host is shown.
func (s *source) why() string {
	err := s.err
	if u, ok := errors.AsType[*url.Error](err); ok {
		host := "the service"
		if parsed, parseErr := url.Parse(u.URL); parseErr == nil {
			host = parsed.Host
		}
		return fmt.Sprintf("%s: %s: %v", s.name, host, u.Err)
	}
	return fmt.Sprintf("%s: %v", s.name, err)
}

// findCredentials builds the chain of the AWS tools and checks that it returns
// credentials. Without them requests would be anonymous, and be denied for the
// wrong reason. If there are none, the error says why for each source.
func findCredentials(ctx context.Context, opts Options, t *transport) (*credentials.Credentials, error) {
	client, profile := t.metadataClient(opts.MetadataEndpoint), opts.Profile
	if opts.MetadataDisabled {
		client.Transport = withoutEC2Metadata{client.Transport}
	}
	files := &source{Provider: &credentials.FileAWSCredentials{Profile: profile}, name: "AWS configuration files"}
	sources := []*source{
		{Provider: &credentials.EnvAWS{}, name: "environment"},
		files,
		{Provider: &credentials.IAM{Client: client, Endpoint: opts.MetadataEndpoint}, name: "role of this machine or pod"},
	}
	if profile != "" {
		sources = []*source{files}
	}
	chain := &credentials.Chain{}
	for _, s := range sources {
		chain.Providers = append(chain.Providers, s)
	}
	creds := credentials.New(chain)
	got, err := creds.GetWithContext(&credentials.CredContext{Client: client, Context: ctx})
	if err == nil && got.AccessKeyID != "" && got.SecretAccessKey != "" {
		return creds, nil
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if profile != "" {
		return nil, hint.With(fmt.Errorf("%w: profile %q has no S3 credentials: %s", ErrConfig, profile, files.why()),
			"check the profile name in ~/.aws/credentials and ~/.aws/config")
	}
	var tried []string
	for _, s := range sources {
		tried = append(tried, s.why())
	}
	return nil, hint.With(fmt.Errorf("%w: no S3 credentials found: %s", ErrConfig, strings.Join(tried, "; ")),
		"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --s3-profile, or fix the source that should have credentials")
}

// metadataClient returns the client that looks up a role. The machine's own
// service is reached without a proxy, a remote token service as the store is.
func (t *transport) metadataClient(endpoint string) *http.Client {
	next := t.next.Clone()
	proxy := next.Proxy
	next.Proxy = func(req *http.Request) (*url.URL, error) {
		if proxy == nil || isOwn(req.URL.Hostname()) || endpoint != "" && strings.Contains(endpoint, req.URL.Host) {
			return nil, nil
		}
		return proxy(req)
	}
	own, far := &net.Dialer{Timeout: ownDialTimeout}, &net.Dialer{Timeout: dialTimeout}
	next.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if host, _, err := net.SplitHostPort(address); err == nil && isOwn(host) {
			return own.DialContext(ctx, network, address)
		}
		return far.DialContext(ctx, network, address)
	}
	return &http.Client{Transport: next, Timeout: metadataTimeout}
}

// withoutEC2Metadata refuses requests for the role of the machine. The role of a pod or
// of a container comes from other services, which have other paths.
type withoutEC2Metadata struct{ next http.RoundTripper }

func (w withoutEC2Metadata) RoundTrip(req *http.Request) (*http.Response, error) {
	if strings.HasSuffix(req.URL.Path, credentials.TokenPath) || strings.Contains(req.URL.Path, credentials.DefaultIAMSecurityCredsPath) {
		return nil, errDisabled
	}
	return w.next.RoundTrip(req)
}

// isOwn reports whether an address is one at which a machine's own services
// answer: link-local, loopback, or that of EC2 in IPv6.
func isOwn(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && (ip.IsLinkLocalUnicast() || ip.IsLoopback() || ip == netip.MustParseAddr("fd00:ec2::254") || ip == netip.MustParseAddr("fd00:ec2::23"))
}
