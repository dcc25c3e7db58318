package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/minio/crc64nvme"

	"github.com/etcdkit/etcdkit/internal/hint"
)

const azureScheme = "azblob://"

// azureVersion is the version of the protocol. The client's own is often newer than other clouds and emulators know.
const azureVersion = "2021-12-02"

// Azure is a Store in a container of Azure Blob Storage.
type Azure struct {
	*remote
	container *container.Client
	source    string // of the credentials, for hints
}

func checkContainerName(name string) (warning string, err error) {
	if len(name) < 3 || len(name) > 63 || !regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`).MatchString(name) {
		err = fmt.Errorf("invalid container name %q: want 3 to 63 lowercase letters, digits and single dashes", name)
	}
	return "", err
}

func openAzure(ctx context.Context, l Location, opts Options) (Store, error) {
	if _, err := checkContainerName(l.Root); err != nil {
		return nil, hint.With(fmt.Errorf("%w: %w", ErrConfig, err), "use azblob://CONTAINER/PREFIX/; the account belongs in AZURE_STORAGE_ACCOUNT")
	}
	opts = opts.orAzureFallback()
	account, err := readAzureAccount(opts)
	if err != nil {
		return nil, opts.withFlagPrefix(err)
	}
	s := &Azure{source: account.source}
	s.remote, err = newRemote(l, opts)
	if err != nil {
		return nil, err
	}
	s.reason, s.endpoint, s.endpointFlag = s.explainResponse, account.endpoint, "--azure-endpoint"
	s.origin = account.origin(opts)
	client := &container.ClientOptions{
		Transport:       azureTransport{s.transport},
		Retry:           policy.RetryOptions{MaxRetries: -1}, // retry repeats requests, with a time limit
		PerCallPolicies: []policy.Policy{azureProtocol{}},
		Telemetry:       policy.TelemetryOptions{ApplicationID: "etcdkit"},
	}
	client.ExpectContinueBehavior.Mode = azblob.ExpectContinueModeOff // transport would not wait for the answer
	s.container, err = account.connect(ctx, s.remote, client)
	if err != nil {
		return nil, opts.withFlagPrefix(err)
	}
	return s, nil
}

// azureTransport sends requests without an http.Client, whose errors quote the URL with the SAS token.
type azureTransport struct{ *transport }

func (t azureTransport) Do(req *http.Request) (*http.Response, error) { return t.RoundTrip(req) }

// azureProtocol sets azureVersion.
type azureProtocol struct{}

func (azureProtocol) Do(req *policy.Request) (*http.Response, error) {
	req.Raw().Header["x-ms-version"] = []string{azureVersion} // the client uses this spelling
	return req.Next()
}

func (s *Azure) blob(key string) *blockblob.Client {
	return s.container.NewBlockBlobClient(s.location.Prefix + key)
}

// call is retry for a request of the Azure client.
func (s *Azure) call(ctx context.Context, req request, fn func(context.Context) error) error {
	return s.retry(ctx, req, func(ctx context.Context) error { return asAzureError(fn(ctx)) })
}

// Put implements Store: a small blob goes in one request, others in blocks that are committed only after the source has ended.
func (s *Azure) Put(ctx context.Context, key string, src io.Reader, opts PutOptions) (int64, error) {
	return putOrConfirm(ctx, s, key, src, func(src io.Reader) (int64, error) { return s.send(ctx, key, src, opts) })
}

func (s *Azure) send(ctx context.Context, key string, src io.Reader, opts PutOptions) (int64, error) {
	opts = opts.plan()
	first, ended, err := readPart(src, opts)
	if err != nil {
		return 0, fmt.Errorf("put %s: %w", s.URL()+key, err)
	}
	metadata := map[string]*string{}
	for name, value := range opts.Metadata {
		metadata[strings.ToLower(strings.ReplaceAll(name, "-", "_"))] = &value // a name must be an identifier
	}
	if ended {
		return int64(len(first)), s.call(ctx, request{"put blob", "write", key}, func(ctx context.Context) error {
			_, err := s.blob(key).Upload(ctx, bodyOf(first), &blockblob.UploadOptions{Metadata: metadata, TransactionalValidation: crcOf(first)})
			return err
		})
	}
	u := &blockUpload{Azure: s, key: key, id: rand.Text()}
	if err := u.put(ctx, 1, first); err != nil {
		return 0, err
	}
	n, err := sendRest(ctx, s.URL()+key, first, src, opts, u.put)
	if err == nil {
		err = u.commit(ctx, metadata)
	}
	return int64(len(first)) + n, err
}

func bodyOf(data []byte) io.ReadSeekCloser { return streaming.NopCloser(bytes.NewReader(data)) }

// crcOf returns the checksum with which Azure verifies a request.
func crcOf(data []byte) blob.TransferValidationType {
	return blob.TransferValidationTypeCRC64(crc64nvme.Checksum(data))
}

// blockUpload is one upload in blocks. After a failure, Azure removes the blocks a week later.
type blockUpload struct {
	*Azure
	key    string
	id     string // keeps the blocks of two uploads to one key apart
	blocks atomic.Int32
}

// blockID returns the ID of a block. All IDs of a blob must have the same length.
func (u *blockUpload) blockID(number int) string {
	return base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s-%06d", u.id, number))
}

func (u *blockUpload) put(ctx context.Context, number int, body []byte) error {
	u.blocks.Add(1)
	opts := &blockblob.StageBlockOptions{TransactionalValidation: crcOf(body)}
	return u.call(ctx, request{fmt.Sprintf("put block %d of", number), "write", u.key}, func(ctx context.Context) error {
		_, err := u.blob(u.key).StageBlock(ctx, u.blockID(number), bodyOf(body), opts)
		return err
	})
}

// commit joins the blocks. It can be repeated, because it also accepts blocks that are committed already.
func (u *blockUpload) commit(ctx context.Context, metadata map[string]*string) error {
	ids := make([]string, u.blocks.Load())
	for i := range ids {
		ids[i] = u.blockID(i + 1)
	}
	return u.call(ctx, request{"commit blocks of", "write", u.key}, func(ctx context.Context) error {
		_, err := u.blob(u.key).CommitBlockList(ctx, ids, &blockblob.CommitBlockListOptions{Metadata: metadata})
		return err
	})
}

// Get implements Store. If the connection breaks, the download resumes.
func (s *Azure) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	first, err := s.download(ctx, key, nil)
	if err != nil {
		return nil, 0, err
	}
	if first.ContentLength == nil || first.ETag == nil {
		return nil, 0, errors.Join(fmt.Errorf("get blob %s: %w: it has no size or no ETag", s.URL()+key, ErrForeign), first.Body.Close())
	}
	d := &download{remote: s.remote, ctx: ctx, key: key, size: *first.ContentLength, body: first.Body}
	d.reopen = func(off int64) (io.ReadCloser, error) {
		rest, err := s.download(ctx, key, &blob.DownloadStreamOptions{
			Range:            blob.HTTPRange{Offset: off},
			AccessConditions: &blob.AccessConditions{ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfMatch: first.ETag}},
		})
		if err == nil && !beginsAt(value(rest.ContentRange), off) {
			err = errors.Join(fmt.Errorf("read %s: %w", s.URL()+key, errNoResume), rest.Body.Close())
		}
		return rest.Body, err
	}
	metadata := map[string]string{}
	for name, text := range first.Metadata {
		metadata[http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-"))] = value(text)
	}
	return &exact{ReadCloser: d, left: d.size, name: s.URL() + key, metadata: metadata}, d.size, nil
}

func (s *Azure) download(ctx context.Context, key string, opts *blob.DownloadStreamOptions) (resp blob.DownloadStreamResponse, err error) {
	err = s.call(ctx, request{"get blob", "read", key}, func(ctx context.Context) (err error) {
		resp, err = s.blob(key).DownloadStream(ctx, opts)
		return err
	})
	return resp, err
}

// value returns an optional field of a response, or its zero value.
func value[T any](field *T) (v T) {
	if field != nil {
		v = *field
	}
	return v
}

func (s *Azure) properties(ctx context.Context, key string) (resp blob.GetPropertiesResponse, err error) {
	err = s.call(ctx, request{"check blob", "read", key}, func(ctx context.Context) (err error) {
		resp, err = s.blob(key).GetProperties(ctx, nil)
		if err == nil && resp.BlobType == nil {
			return fmt.Errorf("%w: it describes no blob", ErrForeign)
		}
		return err
	})
	return resp, err
}

// Stat implements Store.
func (s *Azure) Stat(ctx context.Context, key string) (Object, error) {
	p, err := s.properties(ctx, key)
	if err != nil {
		return Object{}, err
	}
	return Object{Key: key, Size: value(p.ContentLength), Modified: value(p.LastModified)}, nil
}

// Now implements Store. It uses the Date header of the store's responses.
func (s *Azure) Now(ctx context.Context) (time.Time, error) {
	return s.now(ctx, func() { _, _ = s.blob(clockKey).GetProperties(ctx, nil) })
}

// List implements Store.
func (s *Azure) List(ctx context.Context, prefix string) ([]Object, error) {
	return s.ListAfter(ctx, prefix, "")
}

// ListAfter implements Store. Azure cannot begin at a key, and a page can be empty although more follow.
func (s *Azure) ListAfter(ctx context.Context, prefix, after string) ([]Object, error) {
	var objects []Object
	below, marker := s.location.Prefix+prefix, ""
	_, pages := followPages(ctx)
	for more := true; more; more = marker != "" {
		req := request{"list", "list", prefix}
		opts := container.ListBlobsFlatOptions{Prefix: &below, ResponseFormat: container.StorageResponseFormatXML} // the default may become Arrow
		if marker != "" {
			opts.Marker = &marker
		}
		if err := pages.turn(marker); err != nil {
			return nil, s.explain(req, err)
		}
		var page container.ListBlobsFlatResponse
		err := s.call(ctx, req, func(ctx context.Context) (err error) {
			page, err = s.container.NewListBlobsFlatPager(&opts).NextPage(ctx)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, item := range value(page.Segment).BlobItems {
			pages.empty = 0
			key, p := strings.TrimPrefix(value(item.Name), s.location.Prefix), value(item.Properties)
			if key > after && value(p.ResourceType) != "directory" { // of an account with a hierarchical namespace
				objects = append(objects, Object{
					Key: key, Size: value(p.ContentLength), Modified: value(p.LastModified),
					ETag: strings.Trim(string(value(p.ETag)), `"`), Class: string(value(p.AccessTier)),
				})
			}
		}
		marker = value(page.NextMarker)
	}
	slices.SortFunc(objects, func(a, b Object) int { return cmp.Compare(a.Key, b.Key) }) // such an account sorts by folders
	return objects, nil
}

// Delete implements Store. The error is ErrProtected if a policy, a lease or a snapshot holds the blob.
func (s *Azure) Delete(ctx context.Context, key string) error {
	err := s.call(ctx, request{"delete blob", "delete", key}, func(ctx context.Context) error {
		_, err := s.blob(key).Delete(ctx, nil)
		return err
	})
	if errors.Is(err, ErrNotExist) {
		return nil
	}
	return err
}

// versionAdvice implements versioner. It knows what earlier responses have shown.
func (s *Azure) versionAdvice(context.Context) string {
	if !s.transport.keepsVersions.Load() {
		return ""
	}
	return "the storage account keeps old versions, so deleting frees no space until a lifecycle rule removes them: it needs the action version.delete"
}

// Uploads implements Store: Azure removes the blocks of an unfinished upload by itself.
func (s *Azure) Uploads(context.Context, string) ([]Upload, error) { return nil, nil }

// Abort implements Store, which has no uploads here.
func (s *Azure) Abort(context.Context, Upload) error { return nil }

// SetLock implements Store: it refuses.
func (s *Azure) SetLock(_ context.Context, key string, _ Lock) error {
	return hint.With(fmt.Errorf("lock %s: etcdkit cannot set locks in Azure", s.URL()+key),
		"omit --lock-until and --legal-hold, and give the container an immutability policy")
}

// Locked implements Store. A policy of the whole container shows only when Delete is refused.
func (s *Azure) Locked(ctx context.Context, key string) (Lock, error) {
	p, err := s.properties(ctx, key)
	if err == nil && value(p.LeaseStatus) == "locked" {
		err = fmt.Errorf("%w: blob %s has a lease", ErrProtected, key)
	}
	return Lock{Until: value(p.ImmutabilityPolicyExpiresOn), LegalHold: value(p.LegalHold)}, err
}
