// A NATS client that a test controls. It subscribes to SUBJECT and ends with its stdin.
// Usage: node nats-client.mjs HOST:PORT SUBJECT
// Reads:  SUBJECT COST TEXT, to publish
// Prints: ready; reconnected; msg SUBJECT COST TEXT, where COST is - if the header is absent
import {createInterface} from "node:readline";
import {connect, headers} from "@nats-io/transport-node";

const nc = await connect({servers: process.argv[2], reconnectTimeWait: 50, maxReconnectAttempts: -1});
nc.subscribe(process.argv[3], {
    callback(error, m) {
        if (error) throw error;
        console.log("msg", m.subject, m.headers?.get("cost") || "-", m.string());
    },
});

async function reportReconnects() {
    for await (const status of nc.status()) {
        if (status.type === "reconnect") {
            await nc.flush();
            console.log("reconnected");
        }
    }
}

void reportReconnects();
await nc.flush();
console.log("ready");
for await (const line of createInterface({input: process.stdin})) {
    const [subject, cost, text] = line.split(" ");
    const context = headers();
    context.set("cost", cost);
    nc.publish(subject, text, {headers: context});
}
await nc.drain();
