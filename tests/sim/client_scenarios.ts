import { type Millis, randomBelow, randomBetween, sample } from "../../lib/base/core/mod.ts";
import { FailoverClient } from "../../lib/messaging/client/mod.ts";
import { restoreState } from "../../lib/node/mod.ts";
import { promise } from "../support/violation.ts";
import { AgreementCluster } from "./agreement_cluster.ts";
import { masterOf, othersOf, type Stage } from "./stage.ts";
import { AgreementWatch } from "./agreement_watch.ts";
import { SimCluster, type SimMember } from "./sim_cluster.ts";
import { hostOf, portsOf, SimDisk } from "../support/simulation/mod.ts";
import { backupOf } from "../support/backup_of.ts";

/** The machine of the client, where no member stands. */
const CLIENT = 200;
/** What one question may take, an election included. */
const ASK_MS: Millis = 10_000;
/** Longer than a command waits for a majority. */
const LONG_MS: Millis = 5_000;
/** How often a master fails. */
const FAULTS = 3;
/** How often all sessions end. */
const ENDS = 8;
/** Entries after which the restored node takes a snapshot. */
const SNAPSHOT_EVERY = 40;

/** What a client counts on goes on, in its cluster or in none. */
export const CLIENT_SCENARIOS: Readonly<Record<string, (stage: Stage) => Promise<SimCluster>>> = {
  /**
   * A node without a disk is started again: it is another cluster, and nothing that a client asks
   * reaches it.
   */
  async "another cluster at the address"({ seed, random, making }) {
    const cluster = await SimCluster.of(1, seed, making);
    const { world } = cluster;
    const ports = portsOf(world.boot(CLIENT));
    const connecting = FailoverClient.connect(ports, [{ host: hostOf(1), port: 8001 }]);
    const client = await world.complete(connecting, ASK_MS, "connecting");
    const put = (value: number) => {
      const command = { type: "put", key: "mine", value } as const;
      return client.ask({ op: "apply", command }, { timeoutMs: ASK_MS / 2 })
        .then(() => "done", (error) => String(error.code));
    };
    promise(await world.complete(put(1), ASK_MS, "a write") === "done", "it was not written");
    cluster.member(1).process.kill();
    await world.run(randomBetween(random, 0, 3_000));
    // The watch holds all machines against the promises of one cluster.
    new AgreementWatch(() => undefined, (violation) => world.fail(violation)).begin();
    const { node } = await cluster.start(1);
    const fate = await world.complete(put(2), ASK_MS, "a write to a stranger");
    promise(fate === "OTHER_CLUSTER", `a write to another cluster ended with ${fate}`);
    const entry = await world.complete(node.kv.get("mine"), ASK_MS, "a read");
    promise(entry === undefined, "another cluster has what was meant for the first");
    return cluster;
  },

  /**
   * Programs that write often have a link to the master: it dies, stalls or is cut off under them,
   * again and again, and half of the time the majority with it. What they were told then holds.
   */
  async "programs at the master"({ seed, nodes, random, making }) {
    const options = { isDurable: true, clients: 1, programs: 3, areEmbedded: true, ...making };
    const cluster = await AgreementCluster.of(nodes, seed, options);
    const { cuts } = cluster.members.world;
    for (let round = 0; round < FAULTS; round++) {
      await cluster.run(randomBetween(random, 1_000, 3_000));
      const master = masterOf(cluster);
      const hasMajority = random.next() < 0.5;
      const others = sample(random, othersOf(cluster, master), hasMajority ? 0 : nodes >> 1);
      const victims = [master, ...others];
      const dice = random.next();
      for (const { number, process } of victims) {
        if (dice < 1 / 2) process.kill();
        else if (dice < 3 / 4) process.pause();
        else for (const { number: other } of cluster.members.running) cuts.cut(number, other);
      }
      await cluster.run(hasMajority ? randomBetween(random, 100, 3_000) : LONG_MS);
      cuts.heal();
      for (const { process } of victims) process.resume();
      const dead = victims.filter(({ process }) => process.isDead);
      await cluster.restart(dead.map(({ number }) => number));
      await cluster.expectVoters(nodes);
    }
    return await cluster.finish();
  },

  /**
   * The answers of a master are lost, and all sessions end, as they do when somebody is frozen or
   * cut off for a minute: nothing is done again, and nobody is told that it was not done.
   */
  async "sessions end"({ seed, nodes, random, making }) {
    const options = { isDurable: true, clients: 4, programs: 4, areEmbedded: true, ...making };
    const cluster = await AgreementCluster.of(nodes, seed, options);
    const { clients, members: { world: { cuts } } } = cluster;
    clients.followSessions();
    for (let round = 0; round < ENDS; round++) {
      await cluster.run(randomBetween(random, 500, 1_500));
      const master = masterOf(cluster);
      const deaf = sample(random, othersOf(cluster, master), randomBelow(random, 1 + nodes / 2));
      for (const { number } of deaf) cuts.cut(master.number, number);
      await cluster.run(randomBetween(random, 0, 5));
      clients.endSessions(master);
      await cluster.run(randomBetween(random, 0, 5));
      master.process.kill();
      await cluster.run(randomBetween(random, 0, 500));
      cuts.heal();
      await cluster.restart([master.number]);
    }
    return await cluster.finish(LONG_MS);
  },

  /** A backup is restored when the cluster has gone on for a while: tokens and terms only grow. */
  async "a restored backup"({ seed, nodes, random, making }) {
    const first = await AgreementCluster.of(nodes, seed, { isDurable: true, ...making });
    const { world, running } = first.members;
    const [asked] = sample(random, running, 1) as [SimMember];
    const backup = await world.complete(backupOf(asked.node), ASK_MS, "a backup");
    await first.run(randomBetween(random, 500, 5_000));
    const lock = await world.complete(asked.node.lock("job"), ASK_MS, "a lock");
    const { term } = asked.node.membersView();
    await world.complete(lock.release(), ASK_MS, "the release");
    await first.finish();

    const second = new SimCluster(seed, { isDurable: true, ...making });
    const disk = new SimDisk(seed, SNAPSHOT_EVERY);
    second.disks?.set(1, disk);
    const process = second.world.boot(1);
    restoreState(disk.mount(process), portsOf(process), backup);
    await second.world.run(1_000);
    process.kill();
    const { node } = await second.start(1);
    const again = await second.world.complete(node.lock("job"), ASK_MS, "a lock after the restore");
    promise(again.token > lock.token, `token ${again.token} follows ${lock.token}`);
    const regained = node.membersView().term;
    promise(regained > term, `term ${regained} follows ${term}`);
    return second;
  },
};
