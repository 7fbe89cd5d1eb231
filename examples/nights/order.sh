#!/bin/sh
# Answers an order after the delay of this version. Every 31st order fails.
echo >>/dev/shm/orders
sleep "$(cat /delay)"
if [ $(($(wc -l </dev/shm/orders) % 31)) -eq 0 ]; then
  printf 'HTTP/1.0 503 Service Unavailable\r\n\r\nthe payment provider is busy\n'
else
  printf 'Content-Type: text/plain\r\n\r\nordered\n'
fi
