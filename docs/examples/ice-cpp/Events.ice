// Events from HTTP, NATS and RMR arrive as this operation.
module Demo {
    sequence<byte> Bytes;
    interface Events { void message(Bytes payload); }
}
