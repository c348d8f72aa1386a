package main

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// etcdNode calls etcd's gRPC API. As in etcd's client library, all requests share one connection.
type etcdNode struct {
	kv          pb.KVClient
	maintenance pb.MaintenanceClient
}

func newEtcd(address string) (node, error) {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	return etcdNode{pb.NewKVClient(conn), pb.NewMaintenanceClient(conn)}, err
}

func (n etcdNode) isLeader(ctx context.Context) (bool, error) {
	status, err := n.maintenance.Status(ctx, &pb.StatusRequest{})
	return err == nil && status.Leader == status.Header.MemberId, err
}

func (n etcdNode) write(ctx context.Context, name string) error {
	_, err := n.kv.Put(ctx, &pb.PutRequest{Key: []byte(name), Value: []byte("12345678")})
	return err
}

func (n etcdNode) read(ctx context.Context, name string) error {
	found, err := n.kv.Range(ctx, &pb.RangeRequest{Key: []byte(name)})
	if err == nil && (len(found.Kvs) != 1 || string(found.Kvs[0].Key) != name) {
		return fmt.Errorf("key %s: got %v", name, found.Kvs)
	}
	return err
}
