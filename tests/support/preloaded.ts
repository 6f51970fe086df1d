// For tests on virtual time: loading a lazy module takes real time, in which minutes would pass.
import "../../lib/messaging/pubsub/mesh.ts";
import "../../lib/messaging/queues/embedded/master.ts";
import "../../lib/messaging/transactions/roles.ts";
