<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>trees</artifactId>
  <description>Programs that restore, compare and mirror trees through a mount.</description>
  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>tier</artifactId></dependency>
    <dependency><groupId>com.h2database</groupId><artifactId>h2-mvstore</artifactId></dependency>
  </dependencies>
</project>
