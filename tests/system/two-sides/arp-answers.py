"""Prints each hardware address that answers for an IPv4 address within 0.5 s: arp-answers.py INTERFACE ADDRESS

The request is a probe, with no sender's address, so that the answers do not change this host's ARP cache.
"""
import select
import socket
import struct
import sys
import time

ARP, IPV4, REQUEST, REPLY = 0x0806, 0x0800, 1, 2
PACKET = struct.Struct('!HHBBH6s4s6s4s')

interface, wanted = sys.argv[1], socket.inet_aton(sys.argv[2])
link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
link.bind((interface, ARP))
own = link.getsockname()[4]
link.sendto(PACKET.pack(1, IPV4, 6, 4, REQUEST, own, bytes(4), bytes(6), wanted), (interface, ARP, 0, 0, b'\xff' * 6))
deadline = time.monotonic() + 0.5
while select.select([link], [], [], max(0, deadline - time.monotonic()))[0]:
    *_, operation, hardware, address, _, _ = PACKET.unpack_from(link.recv(64))
    if operation == REPLY and address == wanted:
        print(hardware.hex(':'))
