module crawler

go 1.27

require (
	capnproto.org/go/capnp/v3 v3.1.0-alpha.1
	go.etcd.io/raft/v3 v3.0.0-20230805183326-89c97ed7f982
	ww v0.0.0
)

require (
	github.com/colega/zeropool v0.0.0-20230505084239-6fb4a4f75381 // indirect
	github.com/gogo/protobuf v1.3.2 // indirect
	github.com/golang/protobuf v1.5.2 // indirect
	golang.org/x/sync v0.7.0 // indirect
	google.golang.org/protobuf v1.27.1 // indirect
)

replace ww => ../../../../sdk/go
