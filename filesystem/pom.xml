<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.cairn</groupId><artifactId>cairn-parent</artifactId><version>0.10.0</version></parent>
  <artifactId>filesystem</artifactId>
  <description>POSIX and archive semantics as operations on items.</description>
  <dependencies>
    <dependency><groupId>dev.cairn</groupId><artifactId>transaction-actor</artifactId></dependency>
    <dependency><groupId>dev.cairn</groupId><artifactId>block-actor</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <executions>
          <!-- MemoryVolume, for the tests of fuse-bridge. Also with -Dmaven.test.skip: Maven resolves their dependencies all the same. -->
          <execution>
            <goals><goal>test-jar</goal></goals>
            <configuration><skip>false</skip><includes><include>**/MemoryVolume*</include></includes></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

</project>
