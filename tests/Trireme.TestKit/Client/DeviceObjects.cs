using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Resource.V1;

namespace Trireme.TestKit.Client;

/// <summary>DRA objects of the driver <c>gpu.test</c>, from the fields of their spec in YAML flow style.</summary>
public static class DeviceObjects
{
    public const string OneDevice = "requests: [{name: r, exactly: {deviceClassName: gpu}}]";

    public static DeviceClass Class(string spec = "") => Read<DeviceClass>("name: gpu", spec);

    public static ResourceSlice Slice(string name, string spec, string pool = "name: p, resourceSliceCount: 1") =>
        Read<ResourceSlice>($"name: {name}", $"driver: gpu.test, pool: {{{pool}}}, {spec}");

    public static ResourceClaim Claim(string name, string devices = OneDevice) =>
        Read<ResourceClaim>($"namespace: default, name: {name}", $"devices: {{{devices}}}");

    /// <summary>A claim as a scheduler leaves it, with the device <c>d0</c>.</summary>
    public static ResourceClaim Allocated(string name)
    {
        var claim = Claim(name);
        claim.Metadata.Finalizers = ["resource.kubernetes.io/delete-protection"];
        claim.Status = new()
        {
            Allocation = new()
            {
                Devices = new()
                {
                    Results =
                    [
                        new()
                        {
                            Request = "r",
                            Driver = "gpu.test",
                            Pool = "p",
                            Device = "d0",
                        },
                    ],
                },
            },
        };
        return claim;
    }

    private static T Read<T>(string metadata, string spec)
        where T : class, IKubernetesObject<T> =>
        ModelJson.Read<T>(YamlDocuments.Parse($"metadata: {{{metadata}}}\nspec: {{{spec}}}").ToUtf8());
}
