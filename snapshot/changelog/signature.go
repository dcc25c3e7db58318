package changelog

import (
	"encoding/base64"
	"io"
	"maps"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// signatureMetadata is the name under which the metadata of a record has a copy of its signature, in Base64.
const signatureMetadata = "Etcdkit-Signature"

// AttachSignature returns options that store a copy of a signature in the metadata of its record.
func AttachSignature(opts store.PutOptions, signature []byte) store.PutOptions {
	metadata := map[string]string{signatureMetadata: base64.StdEncoding.EncodeToString(signature)}
	maps.Copy(metadata, opts.Metadata)
	opts.Metadata = metadata
	return opts
}

// AttachedSignature returns the copy of a signature from the body of its record. The result is empty if there is no copy.
func AttachedSignature(body io.Reader) []byte {
	signature, _ := base64.StdEncoding.DecodeString(store.Metadata(body, signatureMetadata)) // a damaged copy fails its check
	return signature
}
