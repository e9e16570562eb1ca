using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Cluster.Apply;
using Trireme.Primitives;

namespace Trireme.Cluster.Tests.Settings;

public sealed class SettingsSchemaTests
{
    private static readonly string[] s_values = """
        |0|7|250|true|Off|y|10s|30d|1d12h|1.5h|500m|1Gi|2e9|10%|a|server-1|Zone_A|cluster.local.|/etc/ca.crt|s3://b/p|auto
        memory|routed|witness|dns, ingress|192.0.2.1|fd00::1|10.0.0.0/16|10.0.0.0/16,fd00::/48|api.example.org:6443
        [fd00::1]:6443|https://a:2379,https://b:2379|http://user@example.org/x?a=b|--v=3 --log-level=warn|--v=a,b
        """.Split('|', '\n');

    [Fact]
    public void The_schema_allows_every_value_that_the_reader_accepts()
    {
        var fields = SettingsSchema.OfMachine().GetObject("properties")!;
        var accepted = ClusterSetting
            .All.Where(setting => setting.Kind != SettingKind.File)
            .SelectMany(setting => s_values.Append(setting.Default), (setting, value) => (setting.Key, Value: value))
            .Where(entry => IsValid(entry.Key, entry.Value))
            .ToList();

        Assert.Contains(("snapshotKeepFor", "30d"), accepted);
        Assert.DoesNotContain(accepted, entry => !Allows(fields.GetObject(entry.Key)!, entry.Value));
    }

    [Theory]
    [InlineData("role", "agent")]
    [InlineData("overlay", "vxlan")]
    [InlineData("disable", "dns,traefik")]
    [InlineData("ingress", "maybe")]
    [InlineData("virtualIP", "192.168.001.010")]
    [InlineData("podCIDR", "10.0.0.0")]
    [InlineData("snapshotInterval", "6 hours")]
    [InlineData("reservedMemory", "1GB")]
    [InlineData("kubeletArgs", "max-pods=5")]
    public void The_schema_and_the_reader_refuse_a_mistake(string key, string value)
    {
        Assert.False(IsValid(key, value));
        Assert.False(Allows((ApiObject)SettingsSchema.OfMachine().Find("properties", key)!, value));
    }

    [Fact]
    public void The_cluster_schema_has_the_fields_that_the_reader_lists()
    {
        const string File = "{apiVersion: trireme.dev/v1alpha1, kind: Cluster, typo: 1, hosts: [{typo: 1}]}";
        var message = Assert.Throws<ConfigurationException>(() => ClusterFileReader.Read(File, "file", "/")).Message;
        var listed = message.Split("(use ").Skip(1).Select(rest => rest.Split(')')[0].Split(", ")).ToList();
        var fields = ClusterFileSchema.Create().GetObject("properties")!;
        var ofHost = (ApiObject)fields.Find("hosts", "items", "properties")!;

        Assert.Equal(listed[0].Order(), fields.Select(field => field.Key).Order());
        Assert.Equal(listed[1].Order(), ofHost.Select(field => field.Key).Order());
    }

    private static bool Allows(ApiObject schema, string value) =>
        schema.GetArray("enum")?.Strings.Contains(value) ?? Regex.IsMatch(value, schema.GetString("pattern") ?? "");

    private static bool IsValid(string key, string value)
    {
        try
        {
            _ = MachineConfig.Normalize(key, value);
            return true;
        }
        catch (ConfigurationException)
        {
            return false;
        }
    }
}
