// An RMR application. It waits for its route table, sends one message of type 1000, and prints the messages that it gets.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <rmr/rmr.h>

int main(void) {
    void *rmr = rmr_init("4570", RMR_MAX_RCV_BYTES, RMRFL_NONE);
    if (rmr == NULL) {
        perror("rmr_init");
        return 1;
    }
    while (!rmr_ready(rmr)) {
        sleep(1);
    }

    const char text[] = "rain";
    rmr_mbuf_t *message = rmr_alloc_msg(rmr, sizeof text);
    message->mtype = 1000;
    message->sub_id = -1;
    message->len = strlen(text);
    memcpy(message->payload, text, message->len);
    do {
        message = rmr_send_msg(rmr, message);
    } while (message->state == RMR_ERR_RETRY);
    if (message->state != RMR_OK) {
        fprintf(stderr, "the send failed with state %d; is there a route for type 1000?\n", message->state);
        return 1;
    }

    for (;;) {
        message = rmr_rcv_msg(rmr, message);
        if (message != NULL && message->state == RMR_OK) {
            printf("%d: %.*s\n", message->mtype, message->len, (const char *)message->payload);
            fflush(stdout);
        }
    }
}
