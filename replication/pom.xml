<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>replication</artifactId>
  <description>The chunk map, the planner of replicas and fragments, and I/O on them.</description>
  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>allocator-actor</artifactId></dependency>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
  </dependencies>
</project>
