package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// storageTimeout is Dex's limit for each request to etcd.
const storageTimeout = 5 * time.Second

// etcd is etcd's own client with Kuboard's settings. It sends requests to all members in turn, and has no keepalive.
type etcd struct{ client *clientv3.Client }

func newEtcd(endpoints []string) (*etcd, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: time.Second, Logger: zap.NewNop()})
	return &etcd{client}, err
}

// createIfAbsent creates a key in one transaction and reports whether it was new.
func (e *etcd) createIfAbsent(key string, value []byte) (bool, error) {
	absent := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
	answer, err := e.do(clientv3.OpTxn([]clientv3.Cmp{absent}, []clientv3.Op{clientv3.OpPut(key, string(value))}, nil))
	return err == nil && answer.Txn().Succeeded, err
}

// get returns nil if the key does not exist.
func (e *etcd) get(key string) ([]byte, error) {
	answer, err := e.do(clientv3.OpGet(key))
	if err != nil || answer.Get().Count == 0 {
		return nil, err
	}
	return answer.Get().Kvs[0].Value, nil
}

func (e *etcd) put(key string, value []byte) error {
	_, err := e.do(clientv3.OpPut(key, string(value)))
	return err
}

func (e *etcd) delete(key string) error {
	_, err := e.do(clientv3.OpDelete(key))
	return err
}

func (e *etcd) do(operation clientv3.Op) (clientv3.OpResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), storageTimeout)
	defer cancel()
	return e.client.Do(ctx, operation)
}
