// A publisher that waits for receipts, over TLS. It sends all its requests at once, on one connection.
// Usage: node nats-publisher.mjs HOST:PORT CA-FILE TOKEN BYTES SUBJECT...
// Prints for each subject, in order: SUBJECT followed by the receipt, "no responders" or "denied".
import {connect, PermissionViolationError, RequestError} from "@nats-io/transport-node";

const [servers, caFile, token, bytes, ...subjects] = process.argv.slice(2);
const nc = await connect({servers, token, tls: {caFile}, reconnect: false});
const outcomes = subjects.map(async subject => {
    try {
        const receipt = await nc.request(subject, "x".repeat(Number(bytes)), {timeout: 60_000});
        return `${subject} ${receipt.string()}`;
    } catch (error) {
        if (error instanceof RequestError && error.isNoResponders()) return `${subject} no responders`;
        if (error instanceof RequestError && error.cause instanceof PermissionViolationError) return `${subject} denied`;
        throw error;
    }
});
for (const line of await Promise.all(outcomes)) console.log(line);
await nc.close();
