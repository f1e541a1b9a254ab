<nmaprun args="nmap 10.7.0.9">
<scaninfo type="syn" protocol="tcp" services="1-1000"/>
<host><status state="up" reason="arp-response"/>
<address addr="10.7.0.9" addrtype="ipv4"/><address addr="02:00:00:00:00:02" addrtype="mac"/>
<ports><port protocol="tcp" portid="23"><state state="open"/></port></ports></host>
</nmaprun>
