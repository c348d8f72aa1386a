// A worker of a durable queue group, over TLS. It ends with its stdin.
// Usage: node nats-worker.mjs HOST:PORT CA-FILE TOKEN SUBJECT GROUP ack|hang
// Prints: ready; msg FLOE-ID TEXT. With hang, it answers no event.
import {once} from "node:events";
import {connect} from "@nats-io/transport-node";

const [servers, caFile, token, subject, queue, mode] = process.argv.slice(2);
const nc = await connect({servers, token, tls: {caFile}, reconnectTimeWait: 50, maxReconnectAttempts: -1});
nc.subscribe(subject, {
    queue,
    callback(error, m) {
        if (error) throw error;
        console.log("msg", m.headers?.get("floe.id"), m.string());
        if (mode === "ack") m.respond();
    },
});
await nc.flush();
console.log("ready");
await once(process.stdin.resume(), "end");
await nc.drain();
