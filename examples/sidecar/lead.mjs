// Does work only while this instance is the leader.
// Run the sidecar next to it: leader serve --attended --key NAME
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";

let lease = []; // on the leader: the term, and its deadline in Unix time and in uptime
let working; // the promise of the latest step

// Does one short step of the work. The term is a fencing token.
async function step(term) {
  console.log("working in term", term);
  await setTimeout(100);
  console.log("done in term", term);
}

async function attend() {
  for (;; await setTimeout(1000)) {
    let response;
    try {
      [response] = await once(get(`http://${process.env.SIDECAR ?? "127.0.0.1:4040"}/lead?pid=${process.pid}`), "response");
      for await (const line of createInterface({ input: response })) {
        const [word, ...rest] = line.split(" ");
        lease = word === "lead" ? rest : [];
        if (word === "stop") break;
        if (word !== "lead" && word !== "follow") console.error("leader says:", line);
      }
    } catch (error) {
      console.error("no sidecar:", error.message);
    }
    lease = [];
    await working;
    response?.destroy(); // disconnect, now that the work has stopped
  }
}

const uptime = () => parseFloat(readFileSync("/proc/uptime", "utf8"));

attend();
for (;; await setTimeout(10)) {
  const [term, until, untilUptime] = lease;
  if (Date.now() / 1000 < until && uptime() < untilUptime) await (working = step(term));
}
