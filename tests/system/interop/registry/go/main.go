// franz-go's registry client, for test_registry_clients.py: one task as JSON in, one result out.
package main

import (
	"context"
	"encoding/json"
	"os"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

type task struct {
	URL, Subject, Schema string
	Type                 sr.SchemaType
	Value                map[string]any
	Record               []byte
}

var (
	ctx    = context.Background()
	header sr.ConfluentHeader
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// An empty message of one type of a .proto file.
func message(text string, index int) *dynamicpb.Message {
	source := protocompile.SourceAccessorFromMap(map[string]string{"schema.proto": text})
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: source}}
	file := must(compiler.Compile(ctx, "schema.proto"))[0]
	return dynamicpb.NewMessage(file.Messages().Get(index))
}

func write(client *sr.Client, t task) []byte {
	created := must(client.CreateSchema(ctx, t.Subject, sr.Schema{Schema: t.Schema, Type: t.Type}))
	data := must(json.Marshal(t.Value))
	var index []int
	switch t.Type {
	case sr.TypeAvro:
		data = must(avro.Marshal(avro.MustParse(t.Schema), t.Value))
	case sr.TypeProtobuf:
		value := message(t.Schema, 0)
		check(protojson.Unmarshal(data, value))
		data, index = must(proto.Marshal(value)), []int{0}
	}
	return append(must(header.AppendEncode(nil, created.ID, index)), data...)
}

func read(client *sr.Client, record []byte) (value any) {
	id, data, err := header.DecodeID(record)
	check(err)
	schema := must(client.SchemaByID(ctx, id))
	switch schema.Type {
	case sr.TypeAvro:
		check(avro.Unmarshal(avro.MustParse(schema.Schema), data, &value))
		return value
	case sr.TypeProtobuf:
		index, rest, err := header.DecodeIndex(data, 1)
		check(err)
		decoded := message(schema.Schema, index[0])
		check(proto.Unmarshal(rest, decoded))
		data = must(protojson.Marshal(decoded))
	}
	check(json.Unmarshal(data, &value))
	return value
}

func main() {
	var t task
	check(json.Unmarshal([]byte(os.Args[1]), &t))
	client := must(sr.NewClient(sr.URLs(t.URL)))
	if t.Record != nil {
		check(json.NewEncoder(os.Stdout).Encode(read(client, t.Record)))
	} else {
		check(json.NewEncoder(os.Stdout).Encode(write(client, t)))
	}
}
