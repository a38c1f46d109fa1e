<!-- For <include resource="logback-quiet.xml"/>: the libraries below talk about their own affairs at INFO. What an operator
     must know about the journal and the cluster is said by dev.cairn.quorum. -->
<included>
  <logger name="org.apache.ratis" level="WARN"/>
  <!-- Says at WARN, at each start, that a directory which is about to be made does not exist. -->
  <logger name="org.apache.ratis.server.storage.RaftStorageDirectory" level="ERROR"/>
  <logger name="org.apache.pekko" level="WARN"/>
  <!-- Failures of the server's term, which dev.cairn.quorum.server.ServerEntity reports once instead of at every attempt. -->
  <logger name="dev.cairn.quorum.supervision" level="OFF"/>
</included>
