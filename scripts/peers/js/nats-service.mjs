// A service that obeys the lines on its stdin, over TLS. It responds to each message that has a reply subject.
// Usage: node nats-service.mjs HOST:PORT CA-FILE TOKEN
// Reads: subscribe SUBJECT [GROUP]; request SUBJECT TEXT
// Prints: subscribed SUBJECT; msg SUBJECT TEXT; answered SUBJECT TEXT; error MESSAGE; failed MESSAGE
import {createInterface} from "node:readline";
import {connect} from "@nats-io/transport-node";

const [servers, caFile, token] = process.argv.slice(2);
const nc = await connect({servers, token, tls: {caFile}, reconnect: false});

async function printErrors() {
    for await (const status of nc.status()) {
        if (status.type === "error") console.log("error", status.error.message);
    }
}
void printErrors();

for await (const line of createInterface({input: process.stdin})) {
    const [command, subject, argument] = line.split(" ");
    if (command === "request") {
        nc.request(subject, argument, {timeout: 90_000}).then(
            () => console.log("answered", subject, argument),
            error => console.log("failed", error.message),
        );
        continue;
    }
    nc.subscribe(subject, {
        queue: argument,
        callback(error, m) {
            if (error) {
                console.log("failed", error.message);
                return;
            }
            console.log("msg", subject, m.string());
            m.respond();
        },
    });
    await nc.flush();
    console.log("subscribed", subject);
}
await nc.close();
