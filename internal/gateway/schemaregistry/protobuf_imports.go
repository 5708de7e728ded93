package schemaregistry

import (
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// wellKnownFiles define the types that have a special JSON form.
var wellKnownFiles = []string{
	"google/protobuf/timestamp.proto", "google/protobuf/duration.proto", "google/protobuf/wrappers.proto", "google/protobuf/struct.proto",
}

// isStandard reports whether a file is the one that is linked into the program. protojson panics on an imitation with other fields.
func isStandard(file protoreflect.FileDescriptor) bool {
	linked, err := protoregistry.GlobalFiles.FindFileByPath(file.Path())
	return err == nil && linked == file
}

const (
	googleType    = `syntax = "proto3"; package google.type; `
	confluentType = `syntax = "proto3"; package confluent.type; `
)

// builtInImports declares the common types that serializers import without a reference, because Confluent's registry has them built in.
var builtInImports = map[string]string{
	"google/type/date.proto": googleType + `message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/timeofday.proto": googleType + `message TimeOfDay {
		int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
	"google/type/money.proto":   googleType + `message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
	"google/type/decimal.proto": googleType + `message Decimal { string value = 1; }`,
	"google/type/latlng.proto":  googleType + `message LatLng { double latitude = 1; double longitude = 2; }`,

	"confluent/type/decimal.proto":  confluentType + confluentDecimal,
	"confluent/types/decimal.proto": confluentType + confluentDecimal, // its path in the Python client
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}

const confluentDecimal = `message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`
