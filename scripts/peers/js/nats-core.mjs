// Checks the core protocol with a client on each of two nodes, and prints "passed".
// Usage: node nats-core.mjs HOST:PORT HOST:PORT [CA_FILE TOKEN]
import assert from "node:assert/strict";
import {connect, headers} from "@nats-io/transport-node";

const [first, second, caFile, token] = process.argv.slice(2);
const access = caFile ? {tls: {caFile}, token} : {};
const a = await connect({servers: first, noEcho: true, ...access});
const b = await connect({servers: second, ...access});
const timeout = 60_000;

/** @param {import("@nats-io/transport-node").Subscription} subscription */
async function received(subscription) {
    const texts = [];
    for await (const m of subscription) texts.push(m.string());
    return texts;
}

const [own, star, tail, once, ...workers] = [
    a.subscribe("js.>"),
    b.subscribe("js.*"),
    b.subscribe("js.>"),
    b.subscribe("js.>", {max: 1}),
    b.subscribe("js.>", {queue: "workers"}),
    b.subscribe("js.>", {queue: "workers"}),
].map(received);
b.subscribe("js-echo", {callback: (_, m) => void m.respond(m.data, {headers: m.headers})});
await b.flush();
for (const subject of ["js", "js.a", "js.a.b", "js.ü"]) a.publish(subject, subject);

const sent = headers();
sent.append("Key", "1");
sent.append("Key", "2");
for (const noMux of [false, true]) {
    const reply = await a.request("js-echo", "a\r\nb", {headers: sent, noMux, timeout});
    assert.equal(reply.string(), "a\r\nb");
    assert.deepEqual(reply.headers?.values("Key"), ["1", "2"]);
}
for (const subject of ["js-nobody", "$JS.API.INFO"]) {
    await assert.rejects(a.request(subject, "", {timeout}), /no responders/);
}

await Promise.all([a.drain(), b.drain()]);
assert.deepEqual(await own, []);
assert.deepEqual(await star, ["js.a", "js.ü"]);
assert.deepEqual(await tail, ["js.a", "js.a.b", "js.ü"]);
assert.deepEqual(await once, ["js.a"]);
assert.deepEqual((await Promise.all(workers)).flat().sort(), await tail);
console.log("passed");
