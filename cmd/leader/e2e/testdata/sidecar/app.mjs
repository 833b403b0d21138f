// An application that embeds the client. Two timers call ifLeading, as a scheduler's would. After
// SIGTERM, the process ends only when nothing keeps its event loop alive.
import { rmSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout } from "node:timers/promises";
import { ifLeading, start, stop } from "./lead.mjs";

async function step(term) {
  console.log("working in term", term);
  await setTimeout(100);
  console.log("done in term", term);
}

start();
let job = () => Promise.reject(new Error("the job failed"));
let busy = false;
const timer = setInterval(async () => {
  if (busy) return;
  busy = true;
  await ifLeading(job).catch(() => {
    console.log("caught the job's error");
    job = step;
  });
  busy = false;
}, 150);
setInterval(() => ifLeading(() => rmSync(process.env.WORK + ".message", { force: true })), 50).unref();

// A request stays open until the client has stopped, and for a while longer.
const server = createServer((request, response) => {
  console.log("got a request");
  process.on("stopped", () => setTimeout(500).then(() => response.end("finished")));
});
if (process.argv[2]) server.listen(process.argv[2], "127.0.0.1", () => console.log("listening"));

process.on("SIGUSR2", async () => console.log("stop returned", await stop()));
process.on("SIGTERM", async () => {
  clearInterval(timer);
  server.close();
  if (!(await stop())) process.exit();
  process.emit("stopped");
});
