// Run by tests/testing/cluster_slow_test.ts, in the directory above.
package cases

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"muster"
	"muster/mustertest"
)

// Programs may write a Config without field names, so it cannot gain a field.
var _ = muster.Config(struct {
	Addresses []string
	Token     string
	Authority []byte
}{})

func TestParallel(t *testing.T) {
	for _, color := range []string{"blue", "red"} {
		color := color
		t.Run(color, func(t *testing.T) {
			t.Parallel()
			ctx := context.Background()
			options := mustertest.ClusterOptions{Services: "services.json", Env: []string{"COLOR=" + color}}
			cluster := mustertest.StartCluster(t, options)
			got, err := muster.As[string](cluster.Call(ctx, "environment", nil))
			if err != nil || got != cluster.Address+" "+color {
				t.Fatalf("got %q, %v", got, err)
			}
			if isFirst, err := cluster.CompareAndSet(ctx, "key", 0, color); err != nil || !isFirst {
				t.Fatalf("the key exists, or %v", err)
			}
		})
	}
}

func TestHangs(t *testing.T) {
	if os.Getenv("HANG") == "" {
		t.Skip("it waits to be killed")
	}
	cluster := mustertest.StartCluster(t, mustertest.ClusterOptions{Services: "services.json"})
	fmt.Println("hanging at", cluster.Address)
	time.Sleep(time.Hour)
}
