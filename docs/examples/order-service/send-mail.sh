#!/bin/sh
# Gives one mail to a provider that takes HTTP; succeeds when the provider has it.
#
# MAIL_URL is the provider's address. It has to know a repeat by the header Idempotency-Key.
exec curl --fail --silent --show-error --max-time 10 --output /dev/null \
  --header "Idempotency-Key: $MAIL_ID" \
  --data-urlencode "to=$MAIL_TO" --data-urlencode "subject=$MAIL_SUBJECT" \
  --data-urlencode "text=$MAIL_BODY" "$MAIL_URL"
