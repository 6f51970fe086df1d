// For tests on virtual time: loading a lazy module takes real time, in which minutes would pass.
import "../../lib/pubsub/mesh.ts";
import "../../lib/queues/embedded/master.ts";
import "../../lib/transactions/roles.ts";
