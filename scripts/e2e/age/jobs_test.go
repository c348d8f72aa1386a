package age

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/nats-io/nats.go"

	"floe/transport/http/api"
)

const (
	jobsTopic = "jobs"
	jobsGroup = "workers"
	// roundsPerCrash is high, because the jobs of a lost worker are repeated slowly.
	roundsPerCrash = 50
)

// declareJobs declares a durable queue group with receipts and a prefetch.
func (s *site) declareJobs() {
	policy := api.Policy{Pattern: jobsTopic, Durable: true, Receipts: true, RetrySeconds: time.Hour.Seconds()}
	s.create(jobsTopic)
	s.do("set the policy of jobs", func(ctx context.Context) error { return errorOf(s.admin().SetPolicy(ctx, policy)) })
	s.do("add a group", func(ctx context.Context) error { return s.admin().SetGroup(ctx, jobsTopic, jobsGroup, 2) })
}

// churnJobs publishes jobs through NATS and through the Go client, and lets new workers acknowledge all of them.
// In turns, the first job is refused, or its worker drains or crashes.
func (s *site) churnJobs() {
	open := map[string]bool{}
	for _, job := range append(s.goClient.publish(), s.publishForReceipt()) {
		open[job] = true
	}
	conn, worker := s.startWorker()
	first := s.nextJob(worker)
	switch {
	case s.round%roundsPerCrash == 0:
		conn.Close()
		conn, worker = s.startWorker()
	case s.round%2 == 0:
		check(s.t, first.Nak())
	default:
		check(s.t, worker.Unsubscribe())
		check(s.t, first.Ack())
		check(s.t, conn.FlushTimeout(attemptTime))
		delete(open, string(first.Data))
		conn.Close()
		conn, worker = s.startWorker()
	}
	defer conn.Close()
	for len(open) > 0 {
		job := s.nextJob(worker)
		check(s.t, job.Ack())
		delete(open, string(job.Data))
	}
	check(s.t, conn.FlushTimeout(attemptTime))
}

// publishForReceipt publishes a job on the permanent NATS connection, and returns its text.
func (s *site) publishForReceipt() string {
	job := rand.Text()
	js, err := s.nats.JetStream()
	check(s.t, err)
	s.do("publish for a receipt", func(ctx context.Context) error {
		return errorOf(js.Publish(jobsTopic, []byte(job), nats.Context(ctx)))
	})
	return job
}

func (s *site) startWorker() (*nats.Conn, *nats.Subscription) {
	conn := s.connectNATS(s.token)
	worker, err := conn.QueueSubscribeSync(jobsTopic, jobsGroup)
	check(s.t, err)
	return conn, worker
}

func (s *site) nextJob(worker *nats.Subscription) (job *nats.Msg) {
	s.do("receive a job", func(ctx context.Context) (err error) {
		job, err = worker.NextMsgWithContext(ctx)
		return err
	})
	return job
}
