package muster

import (
	"encoding/json"
	"reflect"
	"time"
)

// A NewJob is a job to enqueue. All fields are optional.
type NewJob struct {
	Body     any
	ID       string        // a deduplication id: a repeated put returns the first job
	Key      string        // jobs with the same key run one at a time, in order
	Priority int           // 0 to 9; higher runs first
	Delay    time.Duration // the earliest start, from now
	At       time.Time     // the earliest start, instead of Delay
	TTL      time.Duration // the job is dead if it still waits this long after it became due
	Queue    string        // only in JobEffects and for children; the default is the running job's queue
	Group    string        // a tenant: within a priority, groups with ready jobs take turns
	ReuseID  bool          // ID is free again if its earlier job was cancelled or purged
}

// An EnqueuedJob is the outcome of a put.
type EnqueuedJob struct {
	ID        string `json:"id"`
	Duplicate bool   `json:"duplicate"` // it is an earlier job with the same deduplication id
}

// A JobPayload is what a job was enqueued with.
type JobPayload struct {
	Body                                 json.RawMessage
	Key, DedupID, Principal, Traceparent string
	Group                                string
	Schedule                             *struct {
		Name string
		At   int64 // the occurrence, in milliseconds since 1970
	}
}

// A JobInfo describes a job. A finished one has its payload only while it has history.
type JobInfo struct {
	JobPayload
	ID                           string
	State                        string // "ready", "delayed", "waiting", "running", "dead", "done" or "cancelled"
	Reason, Error                string // why it is dead, and its last error
	CreatedAt, At                int64  // in milliseconds since 1970
	Priority                     int
	Failures, Crashes, Losses    int
	Progress, Checkpoint, Result json.RawMessage
}

// A JobPage is a part of a list of jobs. Next is "" on the last page.
type JobPage struct {
	Jobs []JobInfo
	Next string
}

// A QueueInfo has a queue's settings and statistics.
type QueueInfo struct {
	Name               string
	Options            Fields
	Paused, Durable    bool
	Counts             struct{ Ready, Delayed, Running, Dead, Done int64 }
	Waiting            int64 // parked workflows, which are in none of the Counts
	Totals             struct{ Put, Failures, Crashes, Losses, Cancelled int64 }
	Bytes, OldestAgeMs int64
	HistoryBytes       int64
	Consumers          int
	Problem            string // why the service of the option "to" gets no jobs
}

// queueInfo decodes a queue. Counts has no Waiting, since a new field changes an unnamed type.
func queueInfo(data json.RawMessage, err error) (QueueInfo, error) {
	info, err := As[QueueInfo](data, err)
	parked, err := As[struct{ Counts struct{ Waiting int64 } }](data, err)
	info.Waiting = parked.Counts.Waiting
	return info, err
}

func jobFields(jobs []NewJob, defaults Fields) []Fields {
	all := make([]Fields, len(jobs))
	for i, job := range jobs {
		options := withoutZero(Fields{"id": job.ID, "key": job.Key, "priority": job.Priority,
			"delayMs": job.Delay, "at": job.At, "ttlMs": job.TTL, "queue": job.Queue,
			"group": job.Group, "reuseId": job.ReuseID})
		all[i] = defaults.with(inMilliseconds(options), Fields{"body": job.Body})
	}
	return all
}

// withoutZero removes the fields that have their type's zero value. None may be nil.
func withoutZero(fields Fields) map[string]any {
	for name, value := range fields {
		if reflect.ValueOf(value).IsZero() {
			delete(fields, name)
		}
	}
	return fields
}

// inMilliseconds returns a copy of fields with durations and times as the protocol has them.
func inMilliseconds(fields Fields) Fields {
	converted := fields.with()
	for name, value := range fields {
		switch value := value.(type) {
		case time.Duration:
			converted[name] = value.Milliseconds()
		case time.Time:
			converted[name] = value.UnixMilli()
		case Fields:
			converted[name] = inMilliseconds(value)
		case map[string]any:
			converted[name] = inMilliseconds(value)
		}
	}
	return converted
}
