// An application that embeds the client. serve_promises_linux_test.go lists its commands. After
// SIGTERM, the process ends only when nothing keeps its event loop alive.
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { ifLeading, run, start, stop } from "./lead.mjs";

async function step(term) {
  console.log("working in term", term);
  await setTimeout(100);
  console.log("done in term", term);
}

let started = false;
let job = () => Promise.reject(new Error("the job failed"));
let busy = false;
const timer = setInterval(async () => {
  if (busy || !started) return;
  busy = true;
  await ifLeading(job).catch(() => {
    console.log("caught the job's error");
    job = step;
  });
  busy = false;
}, 150);

const commands = {
  start() {
    start();
    started = true;
    console.log("started");
  },
  async stop() {
    console.log("stop returned", await stop());
  },
  async probe() {
    console.log("leading", await ifLeading(() => {}).catch(() => "unknown"));
  },
  exit() {
    setInterval(() => {
      start();
      commands.probe();
    }, 50);
    run(() => {}); // the client learns of an exit only through run
    process.kill(process.pid);
  },
};
if (!process.env.UNSTARTED) commands.start();
createInterface({ input: process.stdin }).on("line", (command) => commands[command]());
process.stdin.unref();

// A request stays open until the client has stopped, and for a while longer.
const server = createServer((request, response) => {
  console.log("got a request");
  process.on("stopped", () => setTimeout(500).then(() => response.end("finished")));
});
if (process.argv[2]) server.listen(process.argv[2], "127.0.0.1", () => console.log("listening"));

process.on("SIGTERM", async () => {
  clearInterval(timer);
  server.close();
  if (!(await stop())) process.exit();
  process.emit("stopped");
});
