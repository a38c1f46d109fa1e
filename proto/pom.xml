<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.6.0</version></parent>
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
      <!-- Nobody can mend a warning about generated code, and the search for them takes a tenth of the compiler's time. -->
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration><compilerArgs><arg>-Xlint:none</arg></compilerArgs></configuration>
      </plugin>
    </plugins>
  </build>
</project>
