/* The API proxy: the unprivileged process that terminates TLS and HTTP on the API port
 * (docs/adr/0055). The agent starts it as `shoal api-proxy` when a client connects, and does not
 * trust it. It exits with status 0 when it has been idle for a while or the agent is gone.
 *
 * The proxy forwards requests over channels, each of which serves one user. A channel is a stream
 * socket that the agent creates on request. Descriptors pass only from the agent to the proxy. */
#ifndef SHOAL_INGRESS_API_PROXY_H
#define SHOAL_INGRESS_API_PROXY_H

#define API_PROXY_ROLE "api-proxy"

/* The descriptors that the process starts with. A missing listener is /dev/null. */
enum {
    API_PROXY_FD_CONTROL = 3, /* Non-blocking SOCK_SEQPACKET; also the process's stderr. */
    API_PROXY_FD_LISTENERS,
};
#define API_PROXY_LISTENERS_COUNT 2

/* The first byte of a message on the control socket. Anything else from the proxy is a log line. */
enum api_proxy_message {
    /* To the agent: a request for one channel. */
    API_PROXY_REQUEST = 1,
    /* To the proxy: the reply to an API_PROXY_REQUEST. It carries the channel as SCM_RIGHTS, or no
     * descriptor if the agent has too many connections. */
    API_PROXY_CHANNEL,
    /* To the proxy: this byte is followed by the certificate and its key, each as NUL-terminated
     * PEM. */
    API_PROXY_CERTIFICATE,
};
#define API_PROXY_MESSAGE_BYTES_MAX 8192
/* Maximum pending API_PROXY_REQUEST messages. This many always fit in the socket's buffer. */
#define API_PROXY_REQUESTS_MAX 64

/* Returns true if this process was started as the API proxy. Call it first in main(). */
bool api_proxy_wanted(int argc, char **argv);
/* Runs the process and returns its exit status. */
int api_proxy_main(void);

#endif
