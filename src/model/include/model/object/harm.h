/* Warnings about a request that is valid, but likely to lose data or cause an outage
 * (docs/adr/0166). Their text starts with one of these codes. */
#ifndef SHOAL_MODEL_OBJECT_HARM_H
#define SHOAL_MODEL_OBJECT_HARM_H

#define MODEL_HARM_SECOND_WRITER      "SecondWriter: "
#define MODEL_HARM_STRANDED_POD       "StrandedPod: "
#define MODEL_HARM_STRANDED_BY_VOLUME "StrandedByVolume: "
#define MODEL_HARM_LOCKOUT            "Lockout: "
#define MODEL_HARMS                                                                                \
    MODEL_HARM_SECOND_WRITER, MODEL_HARM_STRANDED_POD, MODEL_HARM_STRANDED_BY_VOLUME,              \
        MODEL_HARM_LOCKOUT

/* The warning on each read from a node that knows that its copy is outdated. */
#define MODEL_WARNING_BEHIND "this node is behind its peers, so objects may be outdated or missing"

/* A request with this header fails with MODEL_CONFIRM_STATUS (RFC 6585 3) and changes nothing if it
 * gets such a warning. The client can then ask its user, and repeat it without the header. */
#define MODEL_CONFIRM_HEADER "Shoal-Confirm"
#define MODEL_CONFIRM_VALUE  "ask"
#define MODEL_CONFIRM_STATUS 428

/* The reasons of the causes that the deletion of a Node returns. Their `field` is an object's key,
 * and their `message` a sentence without a final period. */
#define MODEL_CAUSE_STRANDED   "StrandedVolume"   /* Needs keepVolumes=true. */
#define MODEL_CAUSE_REPLICATED "ReplicatedVolume" /* The same, but a replica can take over. */
#define MODEL_CAUSE_PINNED     "PinnedVolume"     /* Needs nodeIsOff=true too. */

#endif
