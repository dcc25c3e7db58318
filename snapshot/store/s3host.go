package store

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// awsVariant selects one of the hosts that S3 has in a region. The zero value is the one that AWS's own tools use by
// default, and the only one that private endpoints and the lists of most proxies know.
type awsVariant struct{ isDualStack, isFIPS bool }

// variant returns what the variables or the profile select. A machine that has only IPv6 needs the dual-stack host.
func (a *awsAccount) variant(opts Options) awsVariant {
	ofJob := func(name string) (isOn, isSet bool) {
		return strings.EqualFold(opts.Fallback[name], "true"), opts.Fallback[name] != ""
	}
	dualStack, fips := a.env.UseDualStackEndpoint, a.env.UseFIPSEndpoint
	v := awsVariant{
		isDualStack: cmp.Or(dualStack, a.profile.UseDualStackEndpoint) == aws.DualStackEndpointStateEnabled,
		isFIPS:      cmp.Or(fips, a.profile.UseFIPSEndpoint) == aws.FIPSEndpointStateEnabled,
	}
	if isOn, isSet := ofJob("AWS_USE_FIPS_ENDPOINT"); isSet && fips == aws.FIPSEndpointStateUnset {
		v.isFIPS = isOn
	}
	switch isOn, isSet := ofJob("AWS_USE_DUALSTACK_ENDPOINT"); {
	case dualStack != aws.DualStackEndpointStateUnset:
	case isSet:
		v.isDualStack = isOn
	case a.profile.UseDualStackEndpoint == aws.DualStackEndpointStateUnset && opts.Endpoint == "":
		v.isDualStack = !opts.reachesAWSByProxy() && hasOnlyIPv6()
	}
	return v
}

func (o Options) reachesAWSByProxy() bool {
	proxyOf, _ := o.proxy() // the transport reports an invalid one
	if proxyOf == nil {
		return false
	}
	proxy, _ := proxyOf(&http.Request{URL: &url.URL{Scheme: "https", Host: awsGlobalHost}})
	return proxy != nil
}

// hasOnlyIPv6 reports whether this machine has a default route for IPv6, and none for IPv4. Connecting a UDP socket only
// looks up the route, and sends nothing. Both addresses are reserved for documentation.
func hasOnlyIPv6() bool {
	hasRoute := func(address string) bool {
		conn, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: net.ParseIP(address), Port: 9})
		return err == nil && conn.Close() == nil
	}
	return !hasRoute("192.0.2.1") && hasRoute("2001:db8::1")
}

// awsGlobalHost knows the region of each bucket.
const awsGlobalHost = "s3.amazonaws.com"

// host returns the host of S3 in a region, which is "" if it is not known yet.
func (v awsVariant) host(region string) (string, error) {
	if region == "" && v == (awsVariant{}) {
		return awsGlobalHost, nil
	}
	region = cmp.Or(region, "us-east-1") // its refusal names the right one
	// The library for the token service knows the domain of each region, such as amazonaws.eu for eusc-de-east-1.
	resolved, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(context.Background(), sts.EndpointParameters{Region: &region}) //nolint:forbidigo // it only reads a table
	inRegion, isRegional := strings.CutPrefix(resolved.URI.Host, "sts."+region+".")
	if err != nil || !isRegional {
		return "", hint.With(fmt.Errorf("%w: %q is not a region of AWS", ErrConfig, region), "correct --s3-region, or name another store with --s3-endpoint")
	}
	host := "s3"
	if v.isFIPS {
		host += "-fips"
	}
	if v.isDualStack {
		host += ".dualstack"
	}
	return host + "." + region + "." + inRegion, nil
}

// keepHost makes a client send its requests to the host that it was given. Left alone, it replaces a host of AWS by the
// dual-stack one, and by that of us-east-1 if the region is newer than the library.
func keepHost(core *minio.Core, bucket, region string) error {
	given := core.EndpointURL()
	core.SetS3EnableDualstack(strings.Contains(given.Host, ".dualstack."))
	if region == "" || s3utils.GetRegionFromURL(*given) != region || strings.Contains(hostOfLibrary(given.Host, region), "."+region+".") {
		return nil
	}
	if strings.Contains(bucket, ".") {
		return hint.With(fmt.Errorf("%w: in the region %q, etcdkit cannot reach a bucket with a dot in its name", ErrConfig, region),
			"check --s3-region, or use a bucket without a dot")
	}
	core.SetS3TransferAccelerate(given.Host) // the only setting that overrides the library's table of regions
	return nil
}

// hostOfLibrary returns the host to which a client would send a request. It sends none.
func hostOfLibrary(host, region string) string {
	client, err := minio.New(host, &minio.Options{Creds: credentials.NewStaticV4("none", "none", ""), Secure: true, Region: region})
	if err != nil {
		return ""
	}
	signed, err := client.PresignedGetObject(context.Background(), "bucket", "key", time.Minute, nil) //nolint:forbidigo // it only computes a URL
	if err != nil {
		return ""
	}
	return signed.Host
}
