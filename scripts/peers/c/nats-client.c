// A client on nats.c. It prints "ready", and then "got PAYLOAD SITE" for each message, where SITE is the header of that name.
// Usage: nats-client URL CA TOKEN subscribe SUBJECT
//        nats-client URL CA TOKEN work SUBJECT GROUP
//        nats-client URL CA TOKEN request SUBJECT OPERATION PAYLOAD
// A worker answers the payload "term" with +TERM, the first "nak" with -NAK, and all else with +ACK. A request prints
// "reply PAYLOAD", "refused ERROR" or "no responders".
#include <nats/nats.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { timeout_ms = 90000 };

static void check(natsStatus status) {
    if (status != NATS_OK) {
        fprintf(stderr, "%s\n", natsStatus_GetText(status));
        nats_PrintLastErrorStack(stderr);
        exit(1);
    }
}

static natsConnection *dial(const char *url, const char *ca, const char *token) {
    natsOptions *options = NULL;
    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, url));
    check(natsOptions_SetTimeout(options, timeout_ms));
    check(natsOptions_SetSecure(options, true));
    check(natsOptions_LoadCATrustedCertificates(options, ca));
    check(natsOptions_SetExpectedHostname(options, "localhost"));
    check(natsOptions_SetToken(options, token));

    natsConnection *connection = NULL;
    check(natsConnection_Connect(&connection, options));
    natsOptions_Destroy(options);
    return connection;
}

static const char *answer_to(const char *payload) {
    static bool has_failed = false;
    if (strcmp(payload, "nak") == 0 && !has_failed) {
        has_failed = true;
        return "-NAK";
    }
    return strcmp(payload, "term") == 0 ? "+TERM" : "+ACK";
}

// group is NULL for a plain subscriber.
static void receive(natsConnection *connection, const char *subject, const char *group) {
    natsSubscription *subscription = NULL;
    if (group == NULL) {
        check(natsConnection_SubscribeSync(&subscription, connection, subject));
    } else {
        check(natsConnection_QueueSubscribeSync(&subscription, connection, subject, group));
    }
    check(natsConnection_FlushTimeout(connection, timeout_ms));
    puts("ready");

    for (;;) {
        natsMsg *message = NULL;
        natsStatus status = natsSubscription_NextMsg(&message, subscription, timeout_ms);
        if (status == NATS_TIMEOUT) {
            continue;
        }
        check(status);

        const char *site = NULL;
        if (natsMsgHeader_Get(message, "site", &site) != NATS_OK) {
            site = "-";
        }
        printf("got %s %s\n", natsMsg_GetData(message), site);

        if (group != NULL) { // natsMsg_Ack would crash, because this is no subscription of JetStream
            check(natsConnection_PublishString(connection, natsMsg_GetReply(message), answer_to(natsMsg_GetData(message))));
        }
        natsMsg_Destroy(message);
    }
}

static void request(natsConnection *connection, const char *subject, const char *operation, const char *payload) {
    natsMsg *message = NULL;
    check(natsMsg_Create(&message, subject, NULL, payload, (int)strlen(payload)));
    check(natsMsgHeader_Set(message, "Floe-Operation", operation));

    natsMsg *reply = NULL;
    natsStatus status = natsConnection_RequestMsg(&reply, connection, message, timeout_ms);
    natsMsg_Destroy(message);
    if (status == NATS_NO_RESPONDERS) {
        puts("no responders");
        return;
    }
    check(status);

    const char *error = NULL;
    if (natsMsgHeader_Get(reply, "Floe-Error", &error) == NATS_OK) {
        printf("refused %s\n", error);
    } else {
        printf("reply %s\n", natsMsg_GetData(reply));
    }
    natsMsg_Destroy(reply);
}

int main(int argc, char **argv) {
    setvbuf(stdout, NULL, _IOLBF, 0);

    if (argc == 6 && strcmp(argv[4], "subscribe") == 0) {
        receive(dial(argv[1], argv[2], argv[3]), argv[5], NULL);
    } else if (argc == 7 && strcmp(argv[4], "work") == 0) {
        receive(dial(argv[1], argv[2], argv[3]), argv[5], argv[6]);
    } else if (argc == 8 && strcmp(argv[4], "request") == 0) {
        request(dial(argv[1], argv[2], argv[3]), argv[5], argv[6], argv[7]);
    } else {
        fputs("wrong arguments; the usage is at the top of nats-client.c\n", stderr);
        return 2;
    }
    return 0;
}
