<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>proto</artifactId>
  <description>Protobuf: messages between mounts and the server, journal events, device labels.</description>
  <dependencies>
    <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>io.github.ascopes</groupId><artifactId>protobuf-maven-plugin</artifactId>
        <executions><execution><goals><goal>generate</goal></goals></execution></executions>
      </plugin>
      <!-- Eclipse's compiler is much faster than javac on generated code, whose warnings nobody can mend. -->
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <compilerId>eclipse</compilerId>
          <!-- It runs in Maven's JVM, which may be older than the toolchain's. -->
          <release>17</release>
          <proc>none</proc>
          <showWarnings>false</showWarnings>
          <compilerArgs combine.self="override"/>
        </configuration>
        <dependencies>
          <!-- The adapter needs the API of its own version. -->
          <dependency><groupId>org.codehaus.plexus</groupId><artifactId>plexus-compiler-api</artifactId><version>2.17.1</version></dependency>
          <dependency><groupId>org.codehaus.plexus</groupId><artifactId>plexus-compiler-eclipse</artifactId><version>2.17.1</version></dependency>
          <dependency><groupId>org.eclipse.jdt</groupId><artifactId>ecj</artifactId><version>3.47.0</version></dependency>
        </dependencies>
      </plugin>
    </plugins>
  </build>
</project>
