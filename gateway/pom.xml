<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>gateway</artifactId>
  <description>The supervisor of CTDB, Samba, NFS-Ganesha and versitygw behind a shared address.</description>
  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>tier</artifactId></dependency>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
  </dependencies>
  <build>
    <resources>
      <!-- Minimal systems install nothing in share/doc. -->
      <resource>
        <directory>../deploy/gateways</directory>
        <targetPath>dev/cairn/gateway/host</targetPath>
        <includes><include>smb.conf</include><include>ganesha.conf</include><include>s3.env</include></includes>
      </resource>
    </resources>
  </build>
</project>
